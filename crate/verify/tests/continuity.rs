//! Holes between recordings.

use remuda_testkit::builder::{Batch, Provider};
use remuda_verify::audit::{AuditOptions, Auditor, Comparison, Interval};
use remuda_wire::audit::AuditItem;
use remuda_wire::frame::{ServerFrame, ServerMessage};
use remuda_wire::request::SubscriptionSource;
use remuda_wire::scope::LaneScope;
use remuda_wire::{Bytes, Bytes32};

use crate::audit_details::File;
use crate::claims::file;

fn commit(provider: &mut Provider, records: u32) -> Batch {
    provider.commit(provider.records(records, 8, 2))
}

/// A recording of these batches for one lane.
fn recording(lane: u32, batches: &[&Batch]) -> File {
    let (provider, id) = (Provider::new(), Bytes32::ZERO);
    let lanes = vec![provider.lane(lane)];
    let mut items = vec![AuditItem::Subscription(provider.open_scoped(id, lanes.clone()))];
    let frames = batches.iter().flat_map(|batch| batch.frames(id, &lanes));
    items.extend(frames.map(|bytes| AuditItem::ServerFrame(Bytes::new(bytes).unwrap())));
    file(&provider, items)
}

/// The holes, which must be the same when the files come in reverse.
fn holes(files: &[&File]) -> Vec<String> {
    let audit = |files: Vec<&File>| {
        let mut comparison = Comparison::across_files();
        for file in files {
            let mut auditor = Auditor::with_options(AuditOptions { comparison, ..AuditOptions::default() });
            auditor.push(&file.bytes());
            let (report, _, next) = auditor.finish_with_details();
            assert_eq!(report.findings, []);
            comparison = next;
        }
        comparison.missing()
    };
    let missing = audit(files.to_vec());
    assert_eq!(missing, audit(files.iter().rev().copied().collect()));
    let text = |(_, Interval { first, last, .. }): (Bytes32, Interval)| {
        format!("{}:{} to {}:{}", first.broker_epoch, first.next_sequence, last.broker_epoch, last.next_sequence)
    };
    missing.into_iter().map(text).collect()
}

const NONE: [&str; 0] = [];

#[test]
fn a_skipped_batch_is_a_hole_until_a_file_of_the_same_lane_fills_it() {
    let mut provider = Provider::new();
    let [a, b, c] = [(); 3].map(|()| commit(&mut provider, 2));
    let (first, last) = (recording(0, &[&a]), recording(0, &[&c]));
    assert_eq!(holes(&[&first, &last]), ["0:1 to 0:4"]);
    assert_eq!(holes(&[&first, &recording(0, &[&b]), &last]), NONE);
    assert_eq!(holes(&[&first, &recording(0, &[&a, &b, &c]), &last]), NONE);
    assert_eq!(holes(&[&first, &recording(1, &[&b]), &last]), ["0:1 to 0:4"]);
}

#[test]
fn neighbours_from_two_histories_do_not_join() {
    let (mut one, mut other) = (Provider::new(), Provider::new());
    other.wait(1);
    let (first, _, second) = (commit(&mut one, 2), commit(&mut other, 2), commit(&mut other, 2));
    assert_eq!(holes(&[&recording(0, &[&first]), &recording(0, &[&second])]), ["0:1 to 0:2"]);
}

#[test]
fn epochs_join_through_the_transition_that_names_the_last_checkpoint() {
    for restarts in [1, 2] {
        let mut provider = Provider::new();
        let [a, b] = [(); 2].map(|()| recording(0, &[&commit(&mut provider, 2)]));
        let held = (0..restarts).map(|_| AuditItem::Held(provider.restart(0).into())).collect();
        let transitions = file(&provider, held);
        let [c, d] = [(); 2].map(|()| recording(0, &[&commit(&mut provider, 2)]));
        assert_eq!(holes(&[&b, &transitions, &c]), NONE);
        assert_eq!(holes(&[&b, &c]), [format!("0:3 to {restarts}:0")]);
        assert_eq!(holes(&[&a, &transitions, &c]), [format!("0:1 to {restarts}:0")]);
        assert_eq!(holes(&[&b, &transitions, &d]), [format!("0:3 to {restarts}:2")]);
    }
}

#[test]
fn a_standard_stream_and_each_of_its_lanes_join_by_their_receipts() {
    let whole = File::sample("honest-standard");
    let lane_of = |item: &AuditItem| match item {
        AuditItem::ServerFrame(bytes) => match ServerFrame::from_bytes(bytes).unwrap().0 {
            ServerMessage::Delivery(record) => Some(record.header.lane_id),
            _ => None,
        },
        _ => None,
    };
    let records: Vec<_> = whole.items.iter().filter(|item| lane_of(item).is_some()).collect();
    let part = |number: usize, is_of_lane: bool| {
        let AuditItem::Subscription(mut request) = whole.items[0].clone() else { unreachable!() };
        if let (SubscriptionSource::StandardReplay(source), true) = (&mut request.source, is_of_lane) {
            source.scope = LaneScope::Exact(lane_of(records[number]).unwrap());
        }
        File { head: whole.head.clone(), items: vec![AuditItem::Subscription(request), records[number].clone()] }
    };
    assert_eq!(holes(&[&part(0, false), &part(1, false)]), NONE);
    assert_eq!(holes(&[&part(0, false), &part(2, false)]), ["0:0 to 0:2"]);
    for (a, b) in [(0, 1), (0, 2), (0, 3), (1, 2), (1, 3), (2, 3)] {
        let lane = lane_of(records[a]);
        let skips = lane == lane_of(records[b]) && records[a + 1..b].iter().any(|it| lane_of(it) == lane);
        assert_eq!(holes(&[&part(a, true), &part(b, true)]).len(), usize::from(skips));
    }
}
