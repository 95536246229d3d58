//! The entries that a list shows for given items and a given outbox.

use remuda_client::OpenedPayload;
use remuda_position::outbox::hold::{Hold, PageId};
use remuda_position::outbox::{AppendFailure, AppendOrder, DurableAppend, OutboxEntry, OutboxState};
use remuda_position::{ItemAssurance, StoredItem, StoredStandardRecord};
use remuda_wire::record::{RecordId, StandardRecordId};
use remuda_wire::request::AppendRequest;
use remuda_wire::{Bytes, Bytes24, Bytes32, Payload, ProviderEpoch, Remedy};

use super::list::{End, List};
use super::range::Range;
use super::repeats::{fingerprint, Repeats};
use super::unsent::{Row, Unsent};
use super::*;
use crate::authors::Verdict;
use crate::Failure;

const STREAM: Bytes32 = Bytes32([1; 32]);

fn request(id: u8, json: &str) -> AppendRequest {
    AppendRequest {
        stream_id: Bytes32::ZERO,
        lane_id: Bytes32::ZERO,
        client_message_id: Bytes32([id; 32]),
        client_created_at_ms: 0,
        visible_after_ms: 0,
        expires_at_ms: 0,
        encryption_generation: 0,
        nonce: Bytes24([0; 24]),
        payload: Bytes::new(json.into()).unwrap(),
    }
}

fn record_id(sequence: u64) -> StandardRecordId {
    StandardRecordId { provider_epoch: ProviderEpoch, sequence }
}

/// The author "forger" stands for a false signature.
fn record(sequence: u64, id: u8, author: &str, json: &str) -> ReadItem {
    let request = request(id, json);
    let (header, payload) = (request.header(), Payload::from(request.payload));
    let body = StoredStandardRecord { record_id: record_id(sequence), receipt: Bytes32::ZERO, header, payload };
    let is_refused = author == "forger";
    let authorship = if is_refused { Authorship::Forged } else { Authorship::User(author.into()) };
    ReadItem {
        number: sequence,
        stored: StoredItem { assurance: ItemAssurance::Receipt, body: StoredItemBody::StandardRecord(body) },
        opened: OpenedPayload::Clear,
        verdict: Some(Verdict { authorship: Some(authorship), is_refused, signed_at_ms: None }),
        fingerprint: fingerprint(json.as_bytes()),
        is_repeat: false,
    }
}

fn position_at(sequence: u64, id: u8) -> String {
    Lineage::first(STREAM).position(RecordId::Standard(record_id(sequence)), &Bytes32([id; 32]))
}

fn row(number: u64, id: u8, json: &str, state: OutboxState) -> Row {
    (None, OutboxEntry { order: AppendOrder::Ordered, number, state, request: request(id, json), after: None })
}

fn durable(number: u64, id: u8, sequence: u64) -> Row {
    let record_id = RecordId::Standard(record_id(sequence));
    row(number, id, "", OutboxState::Durable(DurableAppend { record_id, evidence: Bytes32::ZERO }))
}

fn failed(code: &str) -> OutboxState {
    OutboxState::Failed(AppendFailure::new(code, Remedy::Surface, "", ""))
}

struct Chat {
    list: List<u32>,
    repeats: Repeats,
    unsent: Unsent,
}

impl Chat {
    fn new() -> Self {
        let list = List::new(Some("ada".into()), Lineage::first(STREAM).into());
        Self { list, repeats: Repeats::default(), unsent: Unsent::default() }
    }

    fn read(&mut self, end: End, items: impl IntoIterator<Item = ReadItem>) -> String {
        for mut item in items {
            item.is_repeat = self.repeats.is_repeat(&item);
            self.list.add(&item, end);
        }
        self.shown()
    }

    fn outbox(&mut self, rows: &[Row]) -> String {
        let changes = self.unsent.update(&rows.iter().collect::<Vec<_>>(), None, false);
        changes.into_iter().for_each(|change| self.list.apply(change));
        self.shown()
    }

    fn shown(&self) -> String {
        let describe = |entry: &Entry<u32>| {
            let state = match entry.state {
                State::Unsent => "?",
                State::Failed(_) => "!",
                State::Confirmed => "",
            };
            format!("{} {}{state}", entry.author.as_deref().unwrap_or("nobody"), entry.data)
        };
        self.list.entries().map(describe).collect::<Vec<_>>().join(", ")
    }

    fn positions(&self) -> Vec<Option<String>> {
        self.list.entries().map(|it| it.position.clone()).collect()
    }

    fn keys(&self) -> Vec<String> {
        self.list.entries().map(|it| it.key.clone()).collect()
    }
}

#[test]
fn a_retry_shows_once_in_either_direction() {
    let lane = || [record(1, 7, "bot", "1"), record(2, 8, "ben", "2"), record(3, 7, "bot", "1")];
    assert_eq!(Chat::new().read(End::Newest, lane()), "bot 1, ben 2");
    assert_eq!(Chat::new().read(End::Oldest, lane().into_iter().rev()), "ben 2, bot 1");
}

#[test]
fn an_id_alone_hides_nothing() {
    let mut chat = Chat::new();
    let lane =
        [record(1, 7, "forger", "1"), record(2, 7, "eve", "1"), record(3, 7, "bot", "2"), record(4, 7, "bot", "1")];
    assert_eq!(chat.read(End::Newest, lane), "eve 1, bot 2, bot 1");
    assert_ne!(chat.keys()[0], chat.keys()[2]);
    assert_eq!(chat.list.reports.iter().map(|it| &it.code).collect::<Vec<_>>(), ["client/author-rejected"]);
}

#[test]
fn a_record_of_another_type_is_skipped() {
    let mut chat = Chat::new();
    assert_eq!(chat.read(End::Newest, [record(1, 1, "ben", "\"one\""), record(2, 2, "ben", "2")]), "ben 2");
    assert!(matches!(chat.list.skipped[..], [Skipped { reason: Skip::Invalid(_), .. }]));
}

#[test]
fn an_own_message_keeps_its_key_and_never_vanishes() {
    let mut chat = Chat::new();
    assert_eq!(chat.outbox(&[row(1, 1, "1", OutboxState::Queued)]), "ada 1?");
    let keys = chat.keys();
    assert_eq!(chat.outbox(&[durable(1, 1, 5)]), "ada 1");
    assert_eq!(chat.outbox(&[]), "ada 1");
    assert_eq!(chat.read(End::Newest, [record(4, 2, "ben", "2")]), "ben 2, ada 1");
    assert_eq!(chat.read(End::Newest, [record(5, 1, "ada", "1")]), "ben 2, ada 1");
    assert_eq!(chat.keys()[1], keys[0]);
}

#[test]
fn a_record_can_overtake_its_receipt() {
    let mut chat = Chat::new();
    chat.outbox(&[row(1, 1, "1", OutboxState::Sent)]);
    assert_eq!(chat.read(End::Newest, [record(1, 1, "ada", "1")]), "ada 1");
}

#[test]
fn an_own_message_that_readers_refuse_leaves_the_list() {
    let mut chat = Chat::new();
    chat.outbox(&[row(1, 1, "1", OutboxState::Sent)]);
    chat.outbox(&[durable(1, 1, 1)]);
    assert_eq!(chat.read(End::Newest, [record(1, 1, "forger", "1")]), "");
}

#[test]
fn a_failed_entry_stays_until_it_is_dismissed_and_others_that_will_not_be_sent_are_hidden() {
    let mut chat = Chat::new();
    let set_aside = (Some(Hold::SetAside(PageId::new("page".into()).unwrap())), row(3, 3, "3", OutboxState::Queued).1);
    let withdrawn = row(2, 2, "2", failed(&Failure::withdrawn_append().code));
    assert_eq!(chat.outbox(&[row(1, 1, "1", failed("provider/verb-denied")), withdrawn, set_aside]), "ada 1!");
    assert_eq!(chat.outbox(&[]), "");
}

#[test]
fn a_message_that_was_read_offline_gets_its_author_or_leaves() {
    let mut chat = Chat::new();
    let lane = || [record(1, 1, "ben", "1"), record(2, 2, "forger", "2")];
    let unchecked = lane().map(|item| ReadItem { verdict: Some(Verdict::default()), ..item });
    assert_eq!(chat.read(End::Newest, unchecked), "nobody 1, nobody 2");
    lane().iter().for_each(|item| chat.list.recheck(item));
    assert_eq!(chat.shown(), "ben 1");
}

#[test]
fn an_own_message_has_its_position_once_it_is_durable() {
    let mut chat = Chat::new();
    chat.outbox(&[row(1, 1, "1", OutboxState::Sent)]);
    assert_eq!(chat.positions(), [None]);
    chat.outbox(&[durable(1, 1, 5)]);
    assert_eq!(chat.positions(), [Some(position_at(5, 1))]);
    chat.read(End::Newest, [record(5, 1, "ada", "1")]);
    assert_eq!(chat.positions(), [Some(position_at(5, 1))]);
}

#[test]
fn a_position_covers_the_hidden_records_that_directly_follow_in_either_direction() {
    let lane = || {
        let authors = [(1, "ben"), (2, "forger"), (3, "forger"), (4, "ben"), (6, "forger")];
        let mut lane = Vec::from(authors.map(|(id, author)| record(id.into(), id, author, "1")));
        lane.insert(4, record(5, 5, "ben", "null"));
        lane
    };
    let expected = [Some(position_at(1, 1) + &position_at(3, 3)), Some(position_at(4, 4))];
    for split in 0..=lane().len() {
        let (mut chat, mut earlier) = (Chat::new(), lane());
        let later = earlier.split_off(split);
        chat.read(End::Newest, later);
        chat.read(End::Oldest, earlier.into_iter().rev());
        assert_eq!(chat.positions(), expected, "{split}");
    }
}

#[test]
fn a_range_has_the_same_messages_wherever_the_reading_starts() {
    let lane = || Vec::from([1, 2, 4, 5, 7, 8].map(|id| record(id.into(), id, "ben", &id.to_string())));
    let ranges = [(2, 7, "ben 4, ben 5, ben 7"), (3, 6, "ben 4, ben 5"), (5, 4, ""), (7, 9, "ben 8")];
    for (after, through, expected) in ranges {
        for split in 0..=lane().len() {
            let (mut chat, mut earlier) = (Chat::new(), lane());
            let [after, through] = [after, through].map(|id: u8| Some(position_at(id.into(), id)));
            chat.list.range = Range::new(after, through);
            let later = earlier.split_off(split);
            chat.read(End::Oldest, earlier.into_iter().rev());
            assert_eq!(chat.read(End::Newest, later), expected, "{split}");
            assert!(chat.list.range.has_start());
            assert_eq!(chat.outbox(&[row(1, 9, "9", OutboxState::Queued)]), expected);
        }
    }
}

#[test]
fn positions_of_later_streams_follow_those_of_earlier_ones() {
    let at = |prefix: &str, sequence| position_at(sequence, 1).replacen("000001010101", prefix, 1);
    let ascending = [at("0000ffffffff", 9), at("000100000001", 5), at("010000000000", 2), at("010000000001", 1)];
    for pair in ascending.windows(2) {
        assert!(position::is_through(&pair[0], &pair[1]) && !position::is_through(&pair[1], &pair[0]));
    }
    assert!(!position::is_through(&at("000100000001", 1), &at("000100000002", 9)));
}
