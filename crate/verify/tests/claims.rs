//! The auditor against the rules of `spec/CLAIMS.md`: its vectors, and a checker that compares every pair.

use std::collections::BTreeSet;

use proptest::collection::vec;
use proptest::prelude::*;
use remuda_testkit::builder::{Provider, Record};
use remuda_verify::audit::{AuditOptions, Auditor, Comparison};
use remuda_verify::signature::verify_signature;
use remuda_wire::audit::{AuditHead, AuditItem, AuditMagic};
use remuda_wire::claim::{HeadClaim, LaneHead};
use remuda_wire::frame::{ServerFrame, ServerMessage};
use remuda_wire::preimage::keccak256;
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, StreamPoint};
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::record::{RecordId, RecordKind, RecordOrigin, StandardRecordId};
use remuda_wire::{Bytes, Bytes32, Canonical, List, ProviderEpoch, Signature, Signed};

use crate::audit_details::File;

const SPEC: &str = include_str!("../../../spec/CLAIMS.md");
const FALSE_CLAIM: &str = "evidence/false-claim";
const STALE_HEAD: &str = "evidence/stale-head";
const FLOOR_REGRESSION: &str = "evidence/floor-regression";

/// An epoch and a sequence.
type Point = (u64, u64);

#[derive(Clone, Debug)]
struct Claim {
    is_skip: bool,
    floor: Point,
    head: Point,
    as_of_ms: u64,
    lanes: Vec<(u32, Point)>,
}

#[derive(Clone, Copy, Debug)]
struct Proven {
    lane: u32,
    at: Point,
    time_ms: u64,
}

/// Items that stay together, and their meaning.
#[derive(Clone, Debug, Default)]
struct Part {
    items: Vec<AuditItem>,
    claim: Option<Claim>,
    records: Vec<Proven>,
}

pub(crate) fn file(provider: &Provider, items: Vec<AuditItem>) -> File {
    let chain = List::new(vec![provider.broker_state()]).unwrap();
    File {
        head: AuditHead { magic: AuditMagic, context: provider.context, stream_id: provider.stream_id, chain },
        items,
    }
}

fn claim_part(claim: Claim) -> Part {
    let provider = Provider::new();
    let point = |(broker_epoch, next_sequence)| StreamPoint { broker_epoch, next_sequence };
    let lanes = claim.lanes.iter().map(|(lane, head)| LaneHead { lane_id: provider.lane(*lane), head: point(*head) });
    let mut signed = HeadClaim {
        context: provider.context,
        served_at: provider.view,
        stream_id: provider.stream_id,
        request: Bytes32([u8::from(!claim.is_skip); 32]),
        floor: point(claim.floor),
        head: point(claim.head),
        as_of_ms: claim.as_of_ms,
        lanes: List::new(lanes.collect()).unwrap(),
        signature: Signature::ZERO,
    };
    signed.signature = provider.sign(&signed);
    Part { items: vec![AuditItem::Claim(signed)], claim: Some(claim), records: Vec::new() }
}

fn receipt_part(lane: u32, sequence: u64, time_ms: u64) -> Part {
    let provider = Provider::new();
    let previous = keccak256(&sequence.to_be_bytes());
    let mut receipt = AppendReceipt {
        context: provider.context,
        served_at: provider.view,
        stream_id: provider.stream_id,
        lane_id: provider.lane(lane),
        origin: RecordOrigin::Client,
        kind: RecordKind::Application,
        record_id: RecordId::Standard(StandardRecordId { provider_epoch: ProviderEpoch, sequence }),
        client_message_id: previous,
        header_hash: previous,
        payload_hash: previous,
        visible_after_ms: 0,
        expires_at_ms: 0,
        encryption_generation: 0,
        previous_global_receipt: previous,
        previous_lane_receipt: previous,
        committed_at_ms: time_ms,
        signature: Signature::ZERO,
    };
    receipt.signature = provider.sign(&receipt);
    let records = vec![Proven { lane, at: (0, sequence), time_ms }];
    Part { items: vec![AuditItem::Held(receipt.into())], claim: None, records }
}

/// Batches with the given lanes, each as a subscription's frames or as a page. `restarts` starts an epoch before one.
fn batch_parts(batches: &[(Vec<u32>, bool, bool)]) -> Vec<Part> {
    let (mut provider, mut parts) = (Provider::new(), Vec::new());
    let (id, scope) = (Bytes32::ZERO, provider.lanes(3));
    for (lanes, restarts, is_page) in batches {
        if *restarts {
            provider.restart(0);
        }
        let records = lanes.iter().map(|lane| Record { lane_id: provider.lane(*lane), payload: vec![1] }).collect();
        let batch = provider.commit(records);
        let receipt = batch.receipt();
        let signed = |(lane, sequence): (&u32, u64)| Proven {
            lane: *lane,
            at: (receipt.broker_epoch, sequence),
            time_ms: receipt.committed_at_ms,
        };
        let items = if *is_page {
            let entry = |bytes: Vec<u8>| match ServerFrame::from_bytes(&bytes).unwrap().0 {
                ServerMessage::Delivery(record) => RangeEntry::Record(record),
                ServerMessage::Checkpoint(frame) => RangeEntry::Checkpoint(frame),
                _ => unreachable!(),
            };
            let (head, entries) =
                (StreamPoint::START, List::new(batch.frames(id, &scope).map(entry).collect()).unwrap());
            let page = RangePage {
                version: remuda_wire::range::PageVersion::of(&entries),
                head,
                backlog: 0,
                has_earlier: false,
                end: RangeEnd::Done,
                entries,
            };
            vec![AuditItem::Page(Bytes::new(page.to_bytes()).unwrap())]
        } else {
            let frames = batch.frames(id, &scope).map(|bytes| AuditItem::ServerFrame(Bytes::new(bytes).unwrap()));
            [AuditItem::Subscription(provider.open_scoped(id, scope.clone()))].into_iter().chain(frames).collect()
        };
        parts.push(Part {
            items,
            claim: None,
            records: lanes.iter().zip(receipt.first_sequence..).map(signed).collect(),
        });
    }
    parts
}

/// The rules that `part` has a claim against, given what `other` proves or claims.
fn broken_rules(part: &Part, other: &Part) -> Vec<&'static str> {
    let Some(claim) = &part.claim else { return Vec::new() };
    let mut rules = Vec::new();
    for record in &other.records {
        let is_hidden = |(lane, head): &(u32, Point)| *lane == record.lane && *head <= record.at;
        if claim.floor <= record.at && record.at < claim.head && claim.lanes.iter().any(is_hidden) {
            rules.push(FALSE_CLAIM);
        }
        if claim.head <= record.at && record.time_ms < claim.as_of_ms {
            rules.push(STALE_HEAD);
        }
    }
    if let Some(rival) = other.claim.as_ref().filter(|rival| !rival.is_skip && !claim.is_skip) {
        let regresses = |a: &Claim, b: &Claim| a.head < b.head && a.floor > b.floor;
        rules.extend((regresses(claim, rival) || regresses(rival, claim)).then_some(FLOOR_REGRESSION));
    }
    rules
}

/// Each rule with the claims that break it, by comparing every pair.
fn expected(parts: &[Part]) -> BTreeSet<(&'static str, usize)> {
    let mut found = BTreeSet::new();
    for (number, part) in parts.iter().enumerate() {
        found.extend(parts.iter().flat_map(|other| broken_rules(part, other)).map(|rule| (rule, number)));
    }
    found
}

/// The same from an audit of files of `per_file` parts. Each reported pair must be a real one.
fn convicted(parts: &[Part], per_file: usize) -> BTreeSet<(&'static str, usize)> {
    let mut comparison = if per_file < parts.len() { Comparison::across_files() } else { Comparison::default() };
    let (mut owners, mut pairs) = (Vec::<Vec<usize>>::new(), Vec::new());
    for (index, chunk) in parts.chunks(per_file).enumerate() {
        owners.push((index * per_file..).zip(chunk).flat_map(|(number, it)| vec![number; it.items.len()]).collect());
        let mut auditor = Auditor::with_options(AuditOptions { comparison, ..AuditOptions::default() });
        auditor.push(&file(&Provider::new(), chunk.iter().flat_map(|it| it.items.clone()).collect()).bytes());
        let (report, details, next) = auditor.finish_with_details();
        assert_eq!(report.findings, []);
        let all = report.evidence.iter().map(|it| (it.code, index, it.items));
        for (code, earlier, [a, b]) in all.chain(details.forks.iter().map(|it| (it.code, it.file, it.items))) {
            pairs.push((code.code(), owners[earlier][a], owners[index][b]));
        }
        comparison = next;
    }
    let mut found = BTreeSet::new();
    for (code, a, b) in pairs.into_iter().filter(|it| [FALSE_CLAIM, STALE_HEAD, FLOOR_REGRESSION].contains(&it.0)) {
        let guilty = [(a, b), (b, a)].into_iter().filter(|(a, b)| broken_rules(&parts[*a], &parts[*b]).contains(&code));
        assert_ne!(guilty.clone().count(), 0, "{code} accuses the parts {a} and {b}");
        found.extend(guilty.map(|(number, _)| (code, number)));
    }
    found
}

/// Claims about a few places and times, of which many are true.
fn claims(epochs: u64, first_ms: u64) -> impl Strategy<Value = Vec<Part>> {
    let point = move || (0..epochs, 0..10u64);
    let floor = prop_oneof![3 => Just((0, 0)), 1 => point()];
    let time_ms = prop_oneof![Just(0), first_ms..first_ms + 12];
    let fields = (prop::bool::weighted(0.2), floor, point(), time_ms, vec((0..3u32, point()), 0..3));
    let part = |(is_skip, floor, head, as_of_ms, lanes)| claim_part(Claim { is_skip, floor, head, as_of_ms, lanes });
    vec(fields.prop_map(part), 1..6)
}

fn standard_parts() -> impl Strategy<Value = Vec<Part>> {
    let receipt = (0..3u32, 0..10u64, 0..12u64).prop_map(|(lane, at, time_ms)| receipt_part(lane, at, time_ms));
    (claims(1, 0), vec(receipt, 0..5)).prop_map(|(claims, receipts)| [claims, receipts].concat())
}

fn fast_parts() -> impl Strategy<Value = Vec<Part>> {
    let first_ms = Provider::new().genesis_transition().created_at_ms;
    let batches = vec((vec(0..3u32, 1..6), prop::bool::weighted(0.2), any::<bool>()), 0..3);
    (claims(2, first_ms), batches).prop_map(|(claims, batches)| [claims, batch_parts(&batches)].concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_000))]

    #[test]
    fn every_false_claim_is_convicted_in_any_order_and_no_true_one(
        parts in prop_oneof![standard_parts(), fast_parts()].prop_shuffle(),
        per_file in 1..14usize,
    ) {
        prop_assert_eq!(convicted(&parts, per_file), expected(&parts));
    }
}

fn orders(parts: &[Part]) -> Vec<Vec<Part>> {
    let Some((first, rest)) = parts.split_first() else { return vec![Vec::new()] };
    let insert = |order: Vec<Part>| {
        (0..=order.len()).map(move |at| [&order[..at], std::slice::from_ref(first), &order[at..]].concat())
    };
    orders(rest).into_iter().flat_map(insert).collect()
}

#[test]
fn each_row_of_the_specification_has_its_verdict_in_every_order() {
    let rows: Vec<_> = SPEC.split("| Items | Evidence |").nth(1).unwrap().lines().skip(2).collect();
    assert!(!rows.is_empty());
    for row in rows {
        let cells: Vec<_> = row.split('|').map(|cell| cell.trim().replace('`', "")).collect();
        let part = |text: &str| {
            let (kind, numbers) = text.split_once(' ').unwrap();
            match numbers.split(' ').map(|it| it.parse().unwrap()).collect::<Vec<u64>>()[..] {
                [sequence, time_ms] => receipt_part(u32::from(kind == "b"), sequence, time_ms),
                [floor, head, as_of_ms, lane] => claim_part(Claim {
                    is_skip: kind == "skip",
                    floor: (0, floor),
                    head: (0, head),
                    as_of_ms,
                    lanes: vec![(0, (0, lane))],
                }),
                _ => panic!("{text} is no item"),
            }
        };
        for order in orders(&cells[1].split(", ").map(part).collect::<Vec<_>>()) {
            let codes: BTreeSet<_> =
                convicted(&order, order.len()).iter().map(|it| &it.0["evidence/".len()..]).collect();
            assert_eq!(codes, [&*cells[2]].into_iter().filter(|code| *code != "none").collect(), "{row}");
        }
    }
}

#[test]
fn the_claim_of_the_specification_has_its_digest_and_signature() {
    let block = SPEC.split("## Vectors").nth(1).unwrap().split("```").nth(1).unwrap();
    let values: Vec<_> = block.lines().filter_map(|line| hex::decode(line.split_once(" = ")?.1).ok()).collect();
    let [fields @ .., digest, key] = &values[..] else { panic!("the vector has no fields") };
    let claim = HeadClaim::from_bytes(&fields.concat()).unwrap();
    assert_eq!(claim.digest().to_bytes(), *digest);
    assert_eq!(claim.head, StreamPoint { broker_epoch: 1, next_sequence: 7 });
    verify_signature(&Bytes32::from_bytes(key).unwrap(), digest, &claim.signature).unwrap();
}
