//! Reading what is particular to a client of streams.

use js_sys::{Array, Function, Uint8Array};
use remuda_client::{Append, Decision, GroupId, Keyring, ProofScope, Start, SubscriptionSpec};
use remuda_verify::secret::SecretBytes;
use remuda_web::clock::random_bytes;
use remuda_wire::pipelining::Position;
use remuda_wire::range::MAX_LAST_RECORDS;
use remuda_wire::scope::{LaneScope, LaneSet};
use remuda_wire::{Bytes, Bytes32};
use wasm_bindgen::{JsCast, JsValue};

pub use remuda_wasm_js::options::*;

use crate::secret::secret;
use crate::thrown::{bad_argument, thrown};

/// A small count that may be absent.
pub fn optional_count(options: &JsValue, name: &str) -> Result<Option<usize>, JsValue> {
    optional(options, name).map(|_| count(options, name)).transpose()
}

/// A function member that may be absent.
pub fn optional_function(options: &JsValue, name: &str) -> Result<Option<Function>, JsValue> {
    optional(options, name).map(|_| function(options, name)).transpose()
}

/// A data key, 32 bytes.
pub fn data_key(key: &Uint8Array) -> Result<SecretBytes, JsValue> {
    secret(key).ok_or_else(|| bad_argument("a data key must have 32 bytes"))
}

/// `{ generation: bigint, key: Uint8Array }[]`; absent for a stream that is not encrypted.
pub fn keyring(keys: &JsValue) -> Result<Option<Keyring>, JsValue> {
    if keys.is_undefined() || keys.is_null() {
        return Ok(None);
    }
    let wrong = || bad_argument("`dataKeys` must be a list of { generation: bigint, key: Uint8Array }");
    let mut keyring = Keyring::default();
    for entry in keys.dyn_ref::<Array>().ok_or_else(wrong)?.iter() {
        let generation = unsigned(&entry, "generation")?;
        let key: Uint8Array = member(&entry, "key").dyn_into().map_err(|_| wrong())?;
        let key = data_key(&key)?;
        keyring.insert(generation, key).map_err(|failure| thrown(&failure))?;
    }
    Ok(Some(keyring))
}

/// What a page wants to receive.
pub enum AskedFor {
    /// Verified, and kept.
    Subscription(SubscriptionSpec),
    /// As it comes.
    Tail(LaneScope),
}

/// `{ lanes: string[] | "all", verification: "scoped-proofs" | "full-stream" | "receipts" | "none" }`, or
/// `{ lane, group, verification: "group" | "dead-letters" }`.
pub fn asked_for(spec: &JsValue) -> Result<AskedFor, JsValue> {
    if optional(spec, "group").is_some() {
        let group = group(spec)?;
        let reads_dead_letters = text(spec, "verification")? == "dead-letters";
        let spec = if reads_dead_letters { SubscriptionSpec::DeadLetters } else { SubscriptionSpec::Group };
        return Ok(AskedFor::Subscription(spec(group)));
    }
    let lanes = member(spec, "lanes");
    let is_all = lanes.as_string().as_deref() == Some("all");
    let scope = || if is_all { Ok(LaneScope::Any) } else { lane_scope(&lanes) };
    Ok(AskedFor::Subscription(match (optional_text(spec, "verification")?.unwrap_or_default().as_str(), is_all) {
        ("full-stream", true) => SubscriptionSpec::FullStream,
        ("scoped-proofs", false) => {
            SubscriptionSpec::scoped(scope()?).map_err(|refused| thrown(&remuda_wire::Refusal::from(refused).into()))?
        }
        ("receipts", _) => SubscriptionSpec::StandardReplay(scope()?),
        ("none", _) => return Ok(AskedFor::Tail(scope()?)),
        _ => {
            return Err(bad_argument(
                "`verification` does not fit `lanes`. On a fast stream, pass \"scoped-proofs\" with a list of lanes, or \"full-stream\" with \"all\". On a standard stream, pass \"receipts\".",
            ))
        }
    }))
}

/// The `from` of a subscription to lanes: `"start"`, `"now"` or `{ last }`.
pub fn start(spec: &JsValue) -> Result<Option<Start>, JsValue> {
    let Some(from) = optional(spec, "from") else { return Ok(None) };
    let last = || count::<u32>(&from, "last").ok().filter(|last| (1..=MAX_LAST_RECORDS).contains(last));
    let start = match from.as_string().as_deref() {
        Some("start") => Some(Start::First),
        Some("now") => Some(Start::Now),
        _ => last().map(Start::Last),
    };
    start.map(Some).ok_or_else(|| bad_argument("`from` must be \"start\", \"now\" or { last: 1 to 10,000 }"))
}

/// The lanes of a subscription with `prove: false`. Only named lanes of a fast stream have anything to skip.
pub fn claimed_scope(spec: &JsValue, lanes: &SubscriptionSpec) -> Result<Option<ProofScope>, JsValue> {
    match (optional(spec, "prove").map_or(Some(true), |prove| prove.as_bool()), lanes) {
        (None, _) => Err(bad_argument("`prove` must be true or false")),
        (Some(false), SubscriptionSpec::ScopedProofs(scope)) => Ok(Some(scope.clone())),
        _ => Ok(None),
    }
}

/// `{ lane, payload, createdAtMs, messageId?, expiresAtMs? }`: what is appended. It is dated by the provider's clock.
pub fn append(record: &JsValue) -> Result<Append, JsValue> {
    let random = || random_bytes().map_err(|_| bad_argument("without randomness a `messageId` is needed"));
    let client_created_at_ms = unsigned(record, "createdAtMs")?;
    Ok(Append {
        lane_id: digest(&text(record, "lane")?, "lane")?,
        client_message_id: match optional_text(record, "messageId")? {
            Some(id) => digest(&id, "messageId")?,
            None => remuda_verify::authors::dated_id(client_created_at_ms, Bytes32(random()?)),
        },
        client_created_at_ms,
        expires_at_ms: optional(record, "expiresAtMs").map_or(Ok(0), |_| unsigned(record, "expiresAtMs"))?,
        payload: Bytes::new(bytes(record, "payload")?).map_err(|error| {
            bad_argument(&format!("`payload` is too long with any signature: {error} bytes. Split it."))
        })?,
    })
}

/// The `series` of a record, `{ serial, after }`.
pub fn position(record: &JsValue) -> Result<Option<Position>, JsValue> {
    let Some(series) = optional(record, "series") else { return Ok(None) };
    Ok(Some(Position { serial: unsigned(&series, "serial")?, after: unsigned(&series, "after")? }))
}

/// `{ lane, group }`.
pub fn group(spec: &JsValue) -> Result<GroupId, JsValue> {
    Ok(GroupId { lane_id: digest(&text(spec, "lane")?, "lane")?, group_id: digest(&text(spec, "group")?, "group")? })
}

/// `{ action: "ack" }`, `{ action: "nack", retryAfterMs }`, `{ action: "extend", extendByMs }`, `{ action: "reject", reason }`.
pub fn decision(decision: &JsValue) -> Result<Decision, JsValue> {
    Ok(match text(decision, "action")?.as_str() {
        "ack" => Decision::Ack,
        "nack" => Decision::Nack { retry_after_ms: unsigned(decision, "retryAfterMs")? },
        "extend" => Decision::Extend { extend_by_ms: unsigned(decision, "extendByMs")? },
        "reject" => Decision::Reject { reason_hash: digest(&text(decision, "reason")?, "reason")? },
        _ => return Err(bad_argument("`action` must be \"ack\", \"nack\", \"extend\" or \"reject\"")),
    })
}

fn lane_scope(lanes: &JsValue) -> Result<LaneScope, JsValue> {
    let lanes: &Array = lanes.dyn_ref().ok_or_else(|| bad_argument("`lanes` must be a list of ids or \"all\""))?;
    let ids: Result<Vec<_>, _> = lanes
        .iter()
        .map(|lane| {
            digest(&lane.as_string().ok_or_else(|| bad_argument("each entry of `lanes` must be a string"))?, "lanes")
        })
        .collect();
    let set = LaneSet::new(ids?)
        .map_err(|error| bad_argument(&format!("`lanes` is too long: {error}. Use several subscriptions.")))?;
    let set = set.ok_or_else(|| bad_argument("`lanes` must name at least one lane"))?;
    Ok(match &*set {
        [only] => LaneScope::Exact(*only),
        _ => LaneScope::Set(set),
    })
}
