//! The result of an audit, with the facts that its report puts into words.

use remuda_wire::companion::{companion_of, is_companion};
use remuda_wire::{Bytes32, Canonical};
use serde_json::{json, Value};

use super::companions::Changes;
use super::comparison::{LateStart, Links};
use super::damage::Damage;
use super::format::{place, Header};
use super::history::History;
use super::reader::Reader;
use super::signers::Signers;

/// The fields of a trust root that differ from the header.
pub fn mismatches(header: &Header, pins: &Value) -> Vec<&'static str> {
    let named = [
        ("providerKey", Some(header.provider_key.to_string())),
        ("authority", header.authority.map(|key| key.to_string())),
        ("erasureKey", header.erasure_key.map(|key| key.to_string())),
        ("streamId", Some(header.stream_id.to_string())),
        ("context", Some(hex::encode(header.context.to_bytes()))),
        ("chainId", Some(header.context.chain_id.to_string())),
    ];
    applying(named.map(|(name, value)| (name, !pins[name].is_null() && pins[name].as_str() != value.as_deref())))
}

/// `lacks_files` says that an attached file is missing or unreadable, and has no order.
pub fn verdict(reader: &Reader, links: &Links, lacks_files: bool) -> Value {
    let Reader { history, pins, tally, .. } = reader;
    let damage = reader.damage();
    let fault = damage.and_then(Damage::fault);
    let shortfalls = match history.as_ref().filter(|_| reader.seal.is_some()) {
        Some(history) => shortfalls(reader, history, lacks_files),
        None => applying([("cut", reader.is_cut())]),
    };
    let has_orders = tally.has_order_record || !reader.erasures.is_empty();
    let unconfirmed = applying([
        ("providerKey", history.is_some() && pins["providerKey"].is_null()),
        ("authority", reader.signers.is_some() && pins["authority"].is_null()),
        ("erasureKey", reader.signers.is_none() && has_orders && pins["erasureKey"].is_null()),
    ]);
    let result_of = |has_violation: bool, is_broken: bool| {
        if fault.is_some() || has_violation {
            "violations"
        } else if !shortfalls.is_empty() || is_broken {
            "incomplete"
        } else if !unconfirmed.is_empty() {
            "unconfirmed"
        } else {
            "verified"
        }
    };
    json!({
        "result": result_of(links.has_violation(), links.is_broken()), "ownResult": result_of(false, false),
        "fault": fault.map(|it| it.0), "shortfalls": shortfalls, "unconfirmed": unconfirmed,
        "mismatches": history.as_ref().map(|it| mismatches(&it.header, pins)).unwrap_or_default(),
        "sealed": tally.sealed, "uncertified": tally.uncertified, "erasures": reader.erasures.to_json(),
        "hasSignedTerms": reader.has_signed_terms(), "hasCopies": reader.signers.as_ref().is_some_and(Signers::has_copies),
        "seal": reader.seal.as_ref().map(|user| json!({ "user": user })),
        "chainStart": links.late_start.map(LateStart::to_json),
        "coverage": history.as_ref().map(|history| coverage(reader, history)),
    })
}

fn shortfalls(reader: &Reader, history: &History, lacks_files: bool) -> Vec<&'static str> {
    let History { header, coverage, .. } = history;
    let copy = header.terms.copy.as_ref().filter(|copy| header.from_ms < copy.at_ms);
    let is_before_copy = copy.is_some() && coverage.has_start() && !history.has_all_copies();
    // Only the owner can say whether another stream had the log before, and until when.
    let may_be_copy = reader.signers.as_ref().is_none_or(|it| it.challenge.is_none());
    applying([
        ("start", !coverage.has_start()),
        ("end", history.end_ms().is_none()),
        ("future-end", coverage.has_future_end()),
        ("before-copy", is_before_copy),
        ("expired-before-copy", copy.is_some_and(|copy| copy.has_expired)),
        ("lost", copy.is_some_and(|copy| copy.is_lost)),
        ("before-stream", may_be_copy && !is_before_copy && coverage.begins_after_period()),
        ("sealed", reader.tally.sealed > 0),
        ("uncertified", reader.tally.uncertified > 0),
        ("unsigned-terms", reader.signers.is_some() && !reader.has_signed_terms()),
        ("changes", !lanes_with(history, Changes::Lacking).is_empty()),
        ("files", lacks_files),
    ])
}

fn coverage(reader: &Reader, history: &History) -> Value {
    let History { header, coverage, .. } = history;
    let is_from_genesis = coverage.is_from_genesis();
    let is_unused = |lane_id: &&Bytes32| {
        let is_whole = is_from_genesis && history.span_of(Some(**lane_id)).is_some_and(|it| it.claimed_end().is_some());
        is_whole || coverage.unused.contains(lane_id)
    };
    let has_entry =
        |lane_id: &Bytes32| [*lane_id, companion_of(lane_id)].iter().any(|it| reader.tally.lanes.contains(it));
    let empty = header.scope.lanes().unwrap_or_default().iter().filter(|it| !is_companion(it) && !has_entry(it));
    let (unused, others): (Vec<&Bytes32>, Vec<_>) = empty.partition(is_unused);
    let (quiet, unknown): (Vec<_>, Vec<_>) = others.into_iter().partition(|it| coverage.is_used(**it));
    let ids = |lanes: Vec<&Bytes32>| lanes.iter().map(ToString::to_string).collect::<Vec<_>>();
    let of_prelude = |prelude: &History| {
        json!({
            "lanes": ids(prelude.header.scope.lanes().unwrap_or_default().iter().collect()),
            "isFromGenesis": prelude.coverage.is_from_genesis(), "retained": retained(prelude, history),
        })
    };
    json!({
        "lateStartMs": coverage.late_start_ms(), "isFromGenesis": is_from_genesis, "toMs": history.end_ms(),
        "isEndClaimed": coverage.spans.values().any(|span| span.claimed_end().is_some()),
        "isEndDated": coverage.spans.values().any(|span| span.end.is_some()),
        "hasClockStep": coverage.has_clock_step,
        "unusedLanes": ids(unused), "quietLanes": ids(quiet), "unknownLanes": ids(unknown),
        "lanesLackingChanges": ids(lanes_with(history, Changes::Lacking)),
        "lanesWithUnknownChanges": ids(lanes_with(history, Changes::Unknown)),
        "retained": retained(history, history), "preludes": reader.preludes.all().into_iter().map(of_prelude).collect::<Value>(),
    })
}

/// A stream without authors has no edits or reactions.
fn lanes_with(history: &History, changes: Changes) -> Vec<&Bytes32> {
    let listed = history.header.scope.lanes().filter(|_| history.header.authority.is_some()).unwrap_or_default();
    listed.iter().filter(|it| history.changes_of(it) == changes).collect()
}

/// The batches from the start of `first` to the end of `last`, if those before them have expired.
fn retained(first: &History, last: &History) -> Option<Value> {
    let after = first.span_of(None).filter(|_| first.header.is_fast && !first.coverage.has_start())?.first();
    Some(json!({ "after": place(after), "through": place(last.span_of(None)?.reached) }))
}

fn applying<const N: usize>(conditions: [(&'static str, bool); N]) -> Vec<&'static str> {
    conditions.into_iter().filter_map(|(name, applies)| applies.then_some(name)).collect()
}
