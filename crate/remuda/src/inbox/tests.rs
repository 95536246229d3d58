use remuda_wire::scope::LaneSet;

use super::states::MAX_UNLISTED;
use super::*;

fn id(name: &str) -> Bytes32 {
    let mut id = Bytes32::ZERO;
    id.0[..name.len()].copy_from_slice(name.as_bytes());
    id
}

fn point(next_sequence: u64) -> StreamPoint {
    StreamPoint { broker_epoch: 1, next_sequence }
}

fn scope(names: &[&str]) -> LaneScope {
    LaneScope::Set(LaneSet::new(names.iter().map(|name| id(name)).collect()).unwrap().unwrap())
}

fn open(stored: &[u8], names: &[&str]) -> Inbox {
    let mut inbox = Inbox::new(stored, LaneScope::Any, false);
    for name in names {
        inbox.add((*name).into(), id(name));
    }
    inbox
}

/// Each lane has three unread messages, and ends at the given point.
fn news(lanes: &[(&str, u64)]) -> News {
    let state = |(name, end): &(&str, u64)| LaneState {
        lane: id(name),
        unread: 3,
        end: point(*end),
        mark: StreamPoint::START,
        companion_end: StreamPoint::START,
    };
    News { rows: lanes.iter().map(state).collect(), ..News::default() }
}

fn answer(inbox: &mut Inbox, news: &News) {
    inbox.question();
    inbox.take(news);
}

fn asked(inbox: &mut Inbox) -> String {
    inbox.question().lanes.iter().map(|lane| char::from(lane.0[0])).collect()
}

fn read_previews(inbox: &mut Inbox) {
    for name in inbox.due().map(str::to_owned).collect::<Vec<_>>() {
        let ends = inbox.wanted(&name).unwrap();
        let last = |sequence| Last { position: format!("{sequence:08}"), end: point(sequence + 1) };
        inbox.show(&name, ends.lane.next_sequence.checked_sub(1).map(last), Some(ends));
    }
}

fn rows(inbox: &Inbox) -> Vec<(&str, u64)> {
    inbox.rows().collect()
}

#[test]
fn rows_have_the_latest_activity_first_and_empty_lanes_in_their_order() {
    let mut inbox = open(&[], &["e", "a", "b", "d"]);
    answer(&mut inbox, &news(&[("a", 5), ("b", 9), ("d", 0), ("e", 0)]));
    assert_eq!((rows(&inbox), inbox.is_caught_up()), (vec![], false));
    read_previews(&mut inbox);
    assert_eq!((rows(&inbox), inbox.is_caught_up()), (vec![("b", 3), ("a", 3), ("e", 0), ("d", 0)], true));
    answer(&mut inbox, &news(&[("a", 12)]));
    assert_eq!(inbox.due().collect::<Vec<_>>(), ["a"]);
}

#[test]
fn a_lane_keeps_its_row_while_the_device_lacks_its_last_message() {
    let mut inbox = open(&[], &["a", "b"]);
    answer(&mut inbox, &news(&[("a", 9), ("b", 5)]));
    read_previews(&mut inbox);
    inbox.show("a", None, None);
    assert_eq!((rows(&inbox), inbox.is_caught_up()), (vec![("b", 3), ("a", 3)], false));
}

#[test]
fn a_lane_needs_a_question_after_its_first_record_a_reset_or_an_expiry() {
    let mut inbox = open(&[], &["a", "b", "c"]);
    answer(&mut inbox, &news(&[("a", 1), ("b", 2), ("c", 3)]));
    let stored = inbox.bytes_to_store(&[]);
    answer(&mut inbox, &News { begun: vec![id("a"), id("b")], ..news(&[("b", 4)]) });
    assert_eq!(asked(&mut inbox), "a");
    answer(&mut inbox, &News { is_reset: true, ..news(&[("a", 1)]) });
    assert_eq!(asked(&mut inbox), "bc");

    assert_eq!(asked(&mut open(&stored, &["a"])), "");
    assert_eq!(asked(&mut open(&stored[1..], &["a"])), "a");
    let mut expired = Inbox::new(&stored, LaneScope::Any, true);
    expired.add("a".into(), id("a"));
    assert_eq!(asked(&mut expired), "a");
}

#[test]
fn a_mark_counts_at_once_and_is_sent_again_only_after_a_reset() {
    let mut inbox = open(&[], &["a"]);
    answer(&mut inbox, &news(&[("a", 6)]));
    read_previews(&mut inbox);
    inbox.mark("a", point(5));
    assert_eq!(rows(&inbox), [("a", 3)]);
    inbox.mark("a", point(6));
    inbox.mark("a", point(2));
    assert_eq!(rows(&inbox), [("a", 0)]);
    assert_eq!(inbox.question().marks, [(id("a"), point(6))]);
    inbox.take(&news(&[("a", 6)]));
    assert_eq!(inbox.question().marks, []);
    inbox.take(&News { is_reset: true, ..News::default() });
    assert_eq!(inbox.question().marks, [(id("a"), point(6))]);
}

#[test]
fn a_lane_outside_the_grant_asks_for_one_renewal_and_forgets_its_state() {
    let mut inbox = open(&[], &["a", "b"]);
    inbox.question();
    inbox.set_scope(scope(&["a"]));
    inbox.take(&news(&[("a", 1), ("b", 2)]));
    read_previews(&mut inbox);
    assert_eq!((rows(&inbox), inbox.is_caught_up()), (vec![("a", 3)], true));
    assert_eq!([inbox.wants_grant(), inbox.wants_grant()], [true, false]);
    inbox.set_scope(LaneScope::Any);
    assert_eq!(asked(&mut inbox), "b");
    // The provider leaves out a lane that it refuses.
    inbox.take(&News::default());
    assert_eq!(asked(&mut inbox), "");
}

#[test]
fn a_slower_inbox_stores_its_own_cursor_and_keeps_the_lanes_of_another() {
    let cursor = |text: &str| Cursor::new(text.into()).ok();
    let (mut quick, mut slow) = (open(&[], &["a", "b"]), open(&[], &["a"]));
    answer(&mut quick, &News { cursor: cursor("9"), ..news(&[("a", 9), ("b", 8)]) });
    answer(&mut slow, &News { cursor: cursor("2"), ..news(&[("a", 2)]) });
    let mut reloaded = open(&slow.bytes_to_store(&quick.bytes_to_store(&[])), &["a", "b"]);
    assert_eq!((asked(&mut reloaded), reloaded.question().since.clone()), ("b".into(), cursor("2")));
    read_previews(&mut reloaded);
    assert_eq!(rows(&reloaded), [("b", 3), ("a", 3)]);
}

#[test]
fn the_device_forgets_the_oldest_lanes_that_are_not_listed() {
    let names: Vec<_> = (0..MAX_UNLISTED + 2).map(|number| number.to_string()).collect();
    let mut inbox = open(&[], &["0"]);
    answer(&mut inbox, &news(&names.iter().map(String::as_str).zip(1..).collect::<Vec<_>>()));
    assert_eq!(asked(&mut open(&inbox.bytes_to_store(&[]), &["0", "1", "2"])), "1");
}
