//! What may be sent when, and what is kept of what has ended.

use alloc::string::ToString;
use alloc::vec;

use remuda_position::outbox::writes::NewEntry;
use remuda_position::outbox::{AppendFailure, DurableAppend};
use remuda_position::Fence;
use remuda_wire::record::RecordId;
use remuda_wire::{Bytes, Bytes24, ProviderEpoch, Remedy};

use super::entry::expired;
use super::*;

const START: StreamPoint = StreamPoint { broker_epoch: 1, next_sequence: 0 };
const FOLLOWED: Reconciliation = Reconciliation {
    batch_ms: 100,
    live_since_ms: None,
    seen_until_ms: 0,
    verified_to: Some(START),
    unbroken_since_ms: 0,
    whole_since_ms: 0,
};
const NEVER: fn(&Bytes32) -> Option<Reconciliation> = |_| None;

fn entry(number: u64, lane: u8, state: OutboxState) -> OutboxEntry {
    let request = AppendRequest {
        stream_id: Bytes32([1; 32]),
        lane_id: Bytes32([lane; 32]),
        client_message_id: Bytes32::ZERO,
        client_created_at_ms: 1,
        visible_after_ms: 0,
        expires_at_ms: 0,
        encryption_generation: 0,
        nonce: Bytes24::ZERO,
        payload: Bytes::default(),
    };
    OutboxEntry { order: AppendOrder::Ordered, number, state, request, after: None }
}

fn outbox(entries: Vec<OutboxEntry>) -> Outbox {
    let mut outbox = Outbox::new(OutboxKey(Bytes32([2; 32])));
    outbox.reading = Reading::Asked { again: false };
    assert!(outbox.take(entries), "there may be more");
    assert!(!outbox.is_known());
    assert!(!outbox.take(Vec::new()));
    assert!(outbox.is_known());
    outbox.session_opened();
    outbox
}

fn id(sequence: u64) -> FastRecordId {
    FastRecordId { provider_epoch: ProviderEpoch, broker_epoch: 1, sequence }
}

/// What is sent at `now_ms`, after it was written that it may be.
fn send(outbox: &mut Outbox, reconcile: impl Fn(&Bytes32) -> Option<Reconciliation>, now_ms: u64) -> Vec<u64> {
    outbox.due(&reconcile, now_ms);
    if outbox.next_write(now_ms).is_some() {
        outbox.written(Writer::Settle);
    }
    let due: Vec<_> = outbox.due(&reconcile, now_ms).into_iter().map(|(number, _)| number).collect();
    due.iter().for_each(|number| outbox.submitted(*number, *number, now_ms));
    due
}

#[test]
fn one_of_a_lane_is_on_its_way_and_only_after_the_database_knows() {
    let mut outbox = outbox((1..=6).map(|number| entry(number, u8::from(number > 3), OutboxState::Queued)).collect());
    assert_eq!(outbox.due(&NEVER, 1_000), [], "nothing before it is written");
    let changes = outbox.next_write(1_000).expect("changes").changes;
    assert_eq!(changes.iter().map(OutboxChange::number).collect::<Vec<_>>(), [1, 4]);
    assert_eq!(outbox.due(&NEVER, 1_000), [], "nor while it is");
    assert_eq!(outbox.next_write(1_000), None, "one write at a time");
    outbox.not_written(Writer::Settle, |_| 50, 1_000);
    assert_eq!((outbox.next_write(1_049), outbox.wake_at(true, &NEVER)), (None, Some(1_050)));
    assert_eq!(send(&mut outbox, NEVER, 1_050), [1, 4]);
    assert_eq!(send(&mut outbox, NEVER, 1_050), [0; 0], "the next of a lane waits for the one before it");
    outbox.accepted(4, OutboxState::Provisional(id(0)), 1_050);
    assert_eq!(send(&mut outbox, NEVER, 1_050), [5]);
    outbox.not_taken(1);
    outbox.pause(|attempt| u64::from(attempt + 1) * 100, 1_050);
    outbox.not_taken(5);
    outbox.pause(|_| panic!("the same attempt"), 1_050);
    assert_eq!((send(&mut outbox, NEVER, 1_149), outbox.wake_at(true, &NEVER)), (vec![], Some(1_150)));
    assert_eq!(send(&mut outbox, NEVER, 1_150), [1, 5], "and in the same order");
}

#[test]
fn nobody_is_woken_for_a_place_that_waits_for_a_write() {
    let lanes = u8::try_from(MAX_IN_FLIGHT + 2).expect("few");
    let mut outbox = outbox((1..=lanes).map(|lane| entry(u64::from(lane), lane, OutboxState::Queued)).collect());
    for number in (1..).take(MAX_IN_FLIGHT - 1) {
        let mut sent = outbox.entries.edit(number).expect("one");
        (sent.state, sent.saved, sent.is_in_flight) = (OutboxState::Sent, OutboxState::Sent, true);
    }
    assert_eq!(outbox.wake_at(true, &NEVER), Some(0), "one more may go");
    assert_eq!(outbox.due(&NEVER, 1_000), []);
    assert!(outbox.next_write(1_000).is_some());
    assert_eq!((outbox.due(&NEVER, 1_000), outbox.wake_at(true, &NEVER)), (vec![], None), "it has the last place");
    outbox.written(Writer::Settle);
    assert_eq!(outbox.wake_at(true, &NEVER), Some(0));
    assert_eq!(outbox.due(&NEVER, 1_000).len(), 1);
}

#[test]
fn what_was_sent_in_another_life_waits_for_what_can_be_seen_of_it() {
    let live = |_: &Bytes32| Some(Reconciliation { live_since_ms: Some(2_000), ..FOLLOWED });
    let opening = |_: &Bytes32| Some(FOLLOWED);
    let mut outbox = outbox(vec![entry(1, 0, OutboxState::Sent), entry(2, 1, OutboxState::Queued)]);
    assert_eq!(send(&mut outbox, opening, 9_000), [2], "a subscription that is being opened may show it");
    assert_eq!(outbox.wake_at(true, &live), Some(7_100));
    outbox.passed(id(0), 5, |_, _| true, 6_000);
    assert_eq!(outbox.wake_at(true, &live), Some(11_100), "while batches come it may be in the next one");
    assert_eq!(send(&mut outbox, live, 11_099), [0; 0]);
    let seen =
        |seen_until_ms| move |_: &Bytes32| live(&Bytes32([0; 32])).map(|it| Reconciliation { seen_until_ms, ..it });
    assert_eq!(outbox.wake_at(true, &seen(7_099)), Some(11_100));
    assert_eq!(outbox.wake_at(true, &seen(7_100)), Some(7_100), "unless all was seen that was taken until then");
    assert_eq!(send(&mut outbox, live, 20_000), [0; 0], "who slept has not looked");
    assert_eq!(send(&mut outbox, live, 25_100), [1]);
    assert_eq!(outbox.counts().sent, 2);
}

#[test]
fn an_unanswered_append_waits_no_longer_once_the_epoch_of_its_session_has_ended() {
    let live = |_: &Bytes32| Some(Reconciliation { live_since_ms: Some(9_000), ..FOLLOWED });
    for is_acknowledged_in_its_session in [true, false] {
        let mut outbox = outbox((1..=2).map(|number| entry(number, 0, OutboxState::Queued)).collect());
        assert_eq!(send(&mut outbox, live, 1_000), [1]);
        if !is_acknowledged_in_its_session {
            outbox.session_opened();
        }
        outbox.accepted(1, OutboxState::Provisional(id(8)), 1_000);
        let sent = send(&mut outbox, live, 1_000);
        assert_eq!(sent == [2], is_acknowledged_in_its_session, "an earlier session's acknowledgement may be void");
        outbox.fail(1, &expired());
        send(&mut outbox, live, 1_000);
        outbox.unanswered(2, 8_000);
        outbox.session_opened();
        outbox.sessions_ended(0, |_| true);
        outbox.sessions_ended(1, |_| false);
        assert_eq!(send(&mut outbox, live, 9_000), [0; 0], "another epoch, and a lane that was not verified");
        outbox.sessions_ended(1, |_| true);
        assert_eq!(send(&mut outbox, live, 9_000) == [2], is_acknowledged_in_its_session);
    }
}

#[test]
fn a_request_that_fails_after_its_epoch_has_ended_does_not_wait() {
    let live = |_: &Bytes32| Some(Reconciliation { live_since_ms: Some(6_000), ..FOLLOWED });
    let mut outbox = outbox((1..=2).map(|number| entry(number, 0, OutboxState::Queued)).collect());
    assert_eq!(send(&mut outbox, live, 1_000), [1]);
    outbox.accepted(1, OutboxState::Provisional(id(8)), 1_000);
    assert_eq!(send(&mut outbox, live, 1_000), [2]);
    outbox.fail(1, &expired());
    outbox.session_opened();
    outbox.sessions_ended(1, |_| true);
    assert_eq!(send(&mut outbox, live, 6_000), [0; 0], "it is still in flight");
    outbox.unanswered(2, 8_000);
    assert_eq!(send(&mut outbox, live, 8_000), [2]);
    outbox.unanswered(2, 9_000);
    assert_eq!(send(&mut outbox, live, 9_000), [0; 0], "the new session's epoch has not ended");
}

#[test]
fn what_was_acknowledged_before_the_session_goes_first_if_it_comes_back() {
    let live = |_: &Bytes32| Some(Reconciliation { live_since_ms: Some(1_000), ..FOLLOWED });
    let mut outbox = outbox(vec![entry(1, 0, OutboxState::Provisional(id(8))), entry(2, 0, OutboxState::Queued)]);
    assert_eq!(send(&mut outbox, live, 1_000), [0; 0]);
    assert_eq!(
        (send(&mut outbox, live, 1_000_000), outbox.wake_at(true, &live)),
        (vec![], None),
        "however long it takes"
    );
    assert_eq!(outbox.lineage_ended(0, VoidPolicy::Resend, |_| true), 0, "of another lineage");
    assert_eq!(outbox.lineage_ended(1, VoidPolicy::Resend, |_| true), 1);
    assert_eq!(send(&mut outbox, live, 1_000), [1]);
}

#[test]
fn what_was_acknowledged_before_all_that_is_verified_ends_on_a_quiet_stream_too() {
    let beginning = |_: &Bytes32| Some(Reconciliation { live_since_ms: Some(2_000), verified_to: None, ..FOLLOWED });
    let mut outbox = outbox(vec![entry(1, 0, OutboxState::Provisional(id(8))), entry(2, 0, OutboxState::Queued)]);
    assert_eq!(outbox.wake_at(true, &beginning), Some(7_100));
    assert_eq!(send(&mut outbox, beginning, 7_099), [0; 0], "its batch may be the first");
    assert_eq!(send(&mut outbox, beginning, 7_100), [2]);
    assert_eq!((outbox.counts().provisional, outbox.counts().failed), (0, 1));
    outbox.accepted(2, OutboxState::Provisional(id(9)), 8_000);
    assert!(outbox.next_write(8_000).is_some());
    outbox.written(Writer::Settle);
    assert_eq!(outbox.wake_at(true, &beginning), Some(13_100), "what was acknowledged since has as long");
    let at = |next_sequence| {
        let verified_to = Some(StreamPoint { next_sequence, ..START });
        move |_: &Bytes32| Some(Reconciliation { live_since_ms: Some(2_000), verified_to, ..FOLLOWED })
    };
    assert_eq!(outbox.wake_at(true, &at(9)), None, "its batch is still to come");
    assert_eq!(outbox.wake_at(true, &at(10)), Some(13_100), "the position went past it");
}

#[test]
fn evidence_is_believed_over_answers_and_shows_what_was_not_kept() {
    let provisional = |number| entry(number, 0, OutboxState::Provisional(id(number)));
    let mut outbox = outbox(vec![provisional(1), provisional(5), provisional(9), entry(10, 1, OutboxState::Sent)]);
    let durable = OutboxState::Durable(DurableAppend { record_id: RecordId::Fast(id(4)), evidence: Bytes32([3; 32]) });
    outbox.place(10, durable.clone());
    outbox.passed(id(3), 6, |_, _| true, 1_000);
    outbox.refused(10, &Failure { code: "late".into(), remedy: Remedy::Surface, rule: "".into(), meaning: "".into() });
    let codes: Vec<_> = (outbox.entries.iter())
        .map(|(_, entry)| match &entry.state {
            OutboxState::Failed(failure) => failure.code.to_string(),
            other => alloc::format!("{}", *other == durable),
        })
        .collect();
    assert_eq!(codes, ["outbox/unverified", "outbox/displaced", "false", "true"]);
}

#[test]
fn what_was_never_sent_can_be_taken_back_and_leaves_nothing() {
    let mut outbox = outbox((1..=3).map(|number| entry(number, 0, OutboxState::Queued)).collect());
    assert_eq!(send(&mut outbox, NEVER, 1_000), [1]);
    outbox.dismiss(1);
    outbox.dismiss(2);
    let changes = outbox.next_write(1_000).expect("changes").changes;
    assert_eq!(changes.iter().map(OutboxChange::number).collect::<Vec<_>>(), [2], "what is on its way goes on");
    let told = outbox.written(Writer::Settle);
    assert!(matches!(&told[..], [AppendUpdate { number: 2, state: OutboxState::Failed(_), .. }]));
    assert_eq!(outbox.counts().failed, 0);
    assert_eq!(outbox.next_write(1_000).expect("changes").changes, [OutboxChange::Forget { number: 2 }]);
    outbox.written(Writer::Settle);
    outbox.accepted(1, OutboxState::Provisional(id(0)), 1_000);
    assert_eq!(send(&mut outbox, NEVER, 1_000), [3]);
}

#[test]
fn outcomes_are_kept_for_a_while_and_failures_until_they_are_seen() {
    let failure = AppendFailure::new("provider/lane-closed", Remedy::Surface, "", "closed");
    let durable = DurableAppend { record_id: RecordId::Fast(id(4)), evidence: Bytes32([3; 32]) };
    let ended = |number| match number % 2 {
        0 => entry(number, 0, OutboxState::Durable(durable)),
        _ => entry(number, 0, OutboxState::Failed(failure.clone())),
    };
    let mut outbox = outbox((1..=600).map(ended).collect());
    assert_eq!(outbox.counts().failed, 300);
    let forgotten = outbox.next_write(1_000).expect("changes").changes;
    assert_eq!(forgotten.len(), 600 - 300 - MAX_KEPT_DURABLE);
    outbox.not_written(Writer::Settle, |_| 0, 1_000);
    outbox.dismiss(599);
    outbox.dismiss(600);
    let again = outbox.next_write(1_000).expect("changes").changes;
    assert_eq!(again.len(), forgotten.len() + 1, "what was not written is written again, and a failure was dismissed");
    outbox.written(Writer::Settle);
    assert_eq!((outbox.next_write(1_000), outbox.counts().failed), (None, 300 - 1));
}

#[test]
fn unordered_entries_share_a_window_and_never_pass_an_ordered_one() {
    let unordered = |number| OutboxEntry { order: AppendOrder::Unordered, ..entry(number, 1, OutboxState::Queued) };
    let mut entries: Vec<_> = (1..200).map(unordered).collect();
    entries[2].order = AppendOrder::Ordered;
    entries.push(entry(200, 2, OutboxState::Queued));
    let mut outbox = outbox(entries);
    assert_eq!(send(&mut outbox, NEVER, 0), [1, 2, 200]);
    outbox.not_taken(1);
    outbox.accepted(2, OutboxState::Provisional(id(0)), 0);
    assert_eq!(send(&mut outbox, NEVER, 0), [1]);
    outbox.accepted(1, OutboxState::Provisional(id(1)), 0);
    assert_eq!(send(&mut outbox, NEVER, 0), [3]);
    outbox.accepted(3, OutboxState::Provisional(id(2)), 0);
    assert_eq!(send(&mut outbox, NEVER, 0), (4..).take(window::MAX_ENTRIES).collect::<Vec<_>>());
}

/// An outbox of a standard stream whose session offers pipelining, with `count` queued entries in one lane.
fn pipelined(count: u64) -> Outbox {
    let mut outbox = outbox((1..=count).map(|number| entry(number, 0, OutboxState::Queued)).collect());
    outbox.sharing = Sharing::All;
    outbox
}

fn durable(sequence: u64) -> OutboxState {
    OutboxState::Durable(DurableAppend { record_id: RecordId::Fast(id(sequence)), evidence: Bytes32([3; 32]) })
}

fn failure_of(outbox: &Outbox, number: u64) -> Option<&str> {
    match &outbox.entries.get(number)?.state {
        OutboxState::Failed(failure) => Some(&failure.code),
        _ => None,
    }
}

#[test]
fn a_refusal_queues_the_rest_of_its_pipeline_again_and_halves_the_window() {
    let mut outbox = pipelined(200);
    assert_eq!(send(&mut outbox, NEVER, 0), (1..=96).collect::<Vec<_>>());
    outbox.not_taken(1);
    assert_eq!(send(&mut outbox, NEVER, 0), [1], "the others have yet to be refused");
    // The session ends before their refusals arrive.
    (2..=96).for_each(|number| outbox.unanswered(number, 0));
    outbox.dismiss(96);
    assert!(outbox.entries.get(96).is_some_and(|it| it.state == OutboxState::Queued && it.waits_since_ms.is_none()));
    assert_eq!(send(&mut outbox, NEVER, 0), (2..=48).collect::<Vec<_>>());
}

/// The entries that may be sealed anew.
fn queued(outbox: &Outbox) -> Vec<u64> {
    outbox.entries.iter().filter(|(_, it)| it.state == OutboxState::Queued).map(|(number, _)| *number).collect()
}

#[test]
fn an_append_that_is_refused_as_new_rules_out_the_unanswered_ones_behind_it() {
    for (overtaken_through, is_new, expected) in
        [(0, true, (2..=100).collect()), (40, true, [2].into_iter().chain(41..=100).collect()), (0, false, vec![])]
    {
        let mut entries: Vec<_> = (1..=100).map(|number| entry(number, 0, OutboxState::Sent)).collect();
        entries.push(OutboxEntry { order: AppendOrder::Unordered, ..entry(101, 0, OutboxState::Sent) });
        entries.push(entry(102, 1, OutboxState::Sent));
        let mut outbox = outbox(entries);
        (outbox.sharing, outbox.cursor.overtaken_through) = (Sharing::All, overtaken_through);
        assert_eq!(send(&mut outbox, NEVER, 0), (1..=96).chain([102]).collect::<Vec<_>>());
        outbox.accepted(1, durable(1), 0);
        assert_eq!(outbox.refused_stale(2, is_new), is_new);
        (3..=96).for_each(|number| outbox.not_taken(number));
        assert_eq!(queued(&outbox), expected, "{overtaken_through} {is_new}");
    }
}

#[test]
fn a_pipeline_without_answers_takes_no_more_entries() {
    let mut outbox = pipelined(1);
    assert_eq!(send(&mut outbox, NEVER, 0), [1]);
    outbox.take(vec![entry(2, 0, OutboxState::Queued)]);
    assert_eq!(send(&mut outbox, NEVER, 1_000), [2]);
    outbox.take(vec![entry(3, 0, OutboxState::Queued)]);
    assert_eq!((send(&mut outbox, NEVER, 1_001), outbox.counts().queued), (vec![], 1));
    outbox.accepted(1, durable(1), 1_500);
    assert_eq!(send(&mut outbox, NEVER, 1_500), [3]);
}

#[test]
fn appends_that_are_stored_out_of_order_are_not_both_durable() {
    for (first, second) in [(1, 2), (2, 1)] {
        for restarts in [false, true] {
            let mut outbox = pipelined(2);
            assert_eq!(send(&mut outbox, NEVER, 0), [1, 2]);
            outbox.accepted(first, durable(10 - first), 0);
            if restarts {
                let state = |number| if number == first { durable(10 - first) } else { OutboxState::Sent };
                outbox = self::outbox((1..=2).map(|number| entry(number, 0, state(number))).collect());
                assert_eq!(send(&mut outbox, NEVER, 0), [second]);
            }
            outbox.accepted(second, durable(10 - second), 0);
            assert_eq!((failure_of(&outbox, first), failure_of(&outbox, second)), (None, Some("outbox/reordered")));
        }
    }
}

#[test]
fn a_repeated_message_may_have_its_first_place() {
    let mut outbox = pipelined(3);
    assert_eq!(send(&mut outbox, NEVER, 0), [1, 2, 3]);
    for (number, sequence) in [(1, 5), (2, 6), (3, 5)] {
        outbox.accepted(number, durable(sequence), 0);
        assert_eq!(failure_of(&outbox, number), None);
    }
}

#[test]
fn an_append_before_a_durable_one_of_its_pipeline_is_not_sent_again() {
    let live = |_: &Bytes32| Some(Reconciliation { live_since_ms: Some(0), ..FOLLOWED });
    let mut outbox = pipelined(3);
    assert_eq!(send(&mut outbox, live, 0), [1, 2, 3]);
    (1..=3).for_each(|number| outbox.unanswered(number, 0));
    outbox.place(2, durable(7));
    assert_eq!(send(&mut outbox, live, 5_100), [3]);
    assert_eq!(outbox.counts().failed, 1);
}

#[test]
fn no_append_follows_one_of_an_earlier_session() {
    let mut outbox = pipelined(2);
    assert_eq!(send(&mut outbox, NEVER, 0), [1, 2]);
    // The answer to the first one has arrived, and awaits its check.
    outbox.unanswered(2, 0);
    outbox.session_opened();
    assert_eq!(send(&mut outbox, NEVER, 0), [0; 0]);
    outbox.accepted(1, durable(1), 0);
    assert_eq!(send(&mut outbox, NEVER, 0), [2]);
}

#[test]
fn a_late_retry_is_sent_only_if_the_provider_or_the_log_would_show_the_first_attempt() {
    const DAY_MS: u64 = 86_400_000;
    let whole = Some(Reconciliation { live_since_ms: Some(0), ..FOLLOWED });
    let after_gap = whole.map(|it| Reconciliation { unbroken_since_ms: 1, whole_since_ms: 1, ..it });
    let from_floor = whole.map(|it| Reconciliation { whole_since_ms: 1, ..it });
    for (age_ms, retention_ms, reconciliation, is_sent) in [
        (DAY_MS - 1, u64::MAX, None, true),
        (DAY_MS - 1, u64::MAX, after_gap, true),
        (2 * DAY_MS, u64::MAX, whole, true),
        (2 * DAY_MS, u64::MAX, None, false),
        (2 * DAY_MS, u64::MAX, after_gap, false),
        (2 * DAY_MS, u64::MAX, from_floor, true),
        (2 * DAY_MS, DAY_MS, from_floor, false),
        (2 * DAY_MS, DAY_MS, whole, true),
    ] {
        let mut outbox = outbox(vec![entry(1, 0, OutboxState::Sent)]);
        (outbox.remembered_ms, outbox.fast_retention_ms) = (Some(DAY_MS), Some(retention_ms));
        outbox.provider_ms = age_ms;
        outbox.entries.edit(1).expect("one").postponements = u32::MAX;
        let is_due = !outbox.due(&|_| reconciliation, age_ms).is_empty();
        let has_failed = matches!(outbox.entries.get(1).expect("one").state, OutboxState::Failed(_));
        assert_eq!((is_due, has_failed), (is_sent, !is_sent), "{age_ms} {retention_ms} {reconciliation:?}");
    }
}

/// A pipelined outbox without entries.
fn idle() -> Outbox {
    let mut outbox = pipelined(1);
    outbox.entries.remove(1);
    outbox.last_number = 0;
    outbox
}

/// Reads entries that this engine has cleared.
fn read_cleared(outbox: &mut Outbox, numbers: &[u64]) {
    outbox.note_cleared(numbers);
    outbox.take(numbers.iter().map(|number| entry(*number, 0, OutboxState::Sent)).collect());
    assert_eq!(outbox.untold.iter().map(|it| it.number).collect::<Vec<_>>(), numbers);
}

#[test]
fn a_cleared_append_is_sent_without_a_write() {
    let live = |_: &Bytes32| Some(Reconciliation { live_since_ms: Some(0), ..FOLLOWED });
    let mut outbox = idle();
    let appends = vec![NewEntry::new(entry(1, 0, OutboxState::Queued).request, AppendOrder::Ordered); 200];
    let cleared = |outbox: &Outbox| outbox.clear(&appends, true, Fence(1), 0).map(|it| it.count);
    assert_eq!(cleared(&outbox), Some(window::MAX_ENTRIES));
    read_cleared(&mut outbox, &[1, 2]);
    assert_eq!(cleared(&outbox), None, "behind entries that wait");
    assert_eq!(outbox.due(&live, 0).len(), 2);
    assert_eq!(outbox.next_write(0), None);
    (1..=2).for_each(|number| outbox.submitted(number, number, 0));
    assert_eq!(cleared(&outbox), Some(window::MAX_ENTRIES - 2));
    outbox.take(vec![entry(3, 0, OutboxState::Sent)]);
    assert_eq!(outbox.due(&live, 0), [], "another owner may have sent this one");
}

#[test]
fn a_cleared_append_that_cannot_go_is_queued_and_needs_a_mark_after_a_failed_write() {
    let mut outbox = idle();
    read_cleared(&mut outbox, &[1]);
    let changes = outbox.next_write(0).expect("changes").changes;
    assert_eq!(changes, [OutboxChange::Become { number: 1, state: OutboxState::Queued, after: None }]);
    outbox.not_written(Writer::Settle, |_| 0, 0);
    assert_eq!(outbox.due(&NEVER, 0), [], "the database may have it as queued");
    assert_eq!(send(&mut outbox, NEVER, 0), [1]);
}

#[test]
fn an_outcome_replaces_the_oldest_in_its_own_write() {
    let last = u64::try_from(MAX_KEPT_DURABLE).expect("few") + 1;
    let state = |number| if number == last { OutboxState::Provisional(id(last)) } else { durable(number) };
    let mut outbox = outbox((1..=last).map(|number| entry(number, 0, state(number))).collect());
    outbox.place(last, durable(last));
    let numbers = |it: OutboxChanges| it.changes.iter().map(OutboxChange::number).collect::<Vec<_>>();
    assert_eq!(outbox.take_changes(Writer::Commit).map(numbers), Some(vec![last, 1]));
    outbox.not_written(Writer::Commit, |_| 0, 0);
    assert_eq!(outbox.next_write(0).map(numbers), Some(vec![last, 1]));
    outbox.written(Writer::Settle);
    assert_eq!(outbox.next_write(0), None);
}
