//! The entries that a list shows for given items and a given outbox.

use std::rc::Rc;

use remuda_client::OpenedPayload;
use remuda_position::outbox::hold::{Hold, PageId};
use remuda_position::outbox::{AppendFailure, AppendOrder, DurableAppend, OutboxEntry, OutboxState, HEAD};
use remuda_position::{ItemAssurance, StoredItem, StoredItemBody, StoredStandardRecord};
use remuda_wire::record::{RecordId, StandardRecordId};
use remuda_wire::request::AppendRequest;
use remuda_wire::{Bytes, Bytes24, Bytes32, Payload, ProviderEpoch, Remedy};

use super::list::{End, List, Signer};
use super::own::{Listener, OwnChange, OwnMessages, Row};
use super::Parsed;
use crate::authors::Verdict;
use crate::messages::repeats::{fingerprint, Repeats};
use crate::messages::{position, Lineage, Skip, State};
use crate::{Authorship, Failure, ReadItem};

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

fn parse(content: Option<&[u8]>) -> Parsed<Option<Rc<u32>>> {
    let data = content.and_then(|bytes| serde_json::from_slice(bytes).ok()).map(Rc::new);
    Parsed { refusal: data.is_none().then(String::new), data, change: None }
}

struct Chat {
    list: List<Option<Rc<u32>>>,
    repeats: Repeats,
    own: OwnMessages,
    listener: Rc<Listener>,
}

impl Chat {
    fn new() -> Self {
        let own = OwnMessages::default();
        Self { list: List::default(), repeats: Repeats::default(), listener: own.listen(vec![Bytes32::ZERO]), own }
    }

    fn read(&mut self, end: End, items: impl IntoIterator<Item = ReadItem>) -> String {
        for mut item in items {
            item.is_repeat = self.repeats.is_repeat(&item);
            let parsed = parse(item.content());
            self.list.add(&(item.number.cast_signed(), item), parsed, end);
        }
        self.list.drop_passed();
        self.shown()
    }

    fn outbox(&mut self, rows: &[Row]) -> String {
        self.own.update(HEAD, rows.to_vec(), None, false);
        self.take_own()
    }

    fn take_own(&mut self) -> String {
        let ada = Signer { author: Some("ada".into()), is_owner: false };
        for change in self.listener.changes.take() {
            match change {
                OwnChange::Set(row) => self.list.set_own(&row, parse(row.content.as_ref().map(|it| &*it.bytes)), &ada),
                OwnChange::Gone(number) => self.list.remove_own(number),
            }
        }
        self.shown()
    }

    fn shown(&self) -> String {
        let described = self.list.lines().map(|line| {
            let state = match line.state {
                State::Unsent => "?",
                State::Failed(_) => "!",
                State::Confirmed => "",
            };
            format!("{} {}{state}", line.signer.author.as_deref().unwrap_or("nobody"), line.data.as_ref().unwrap())
        });
        described.collect::<Vec<_>>().join(", ")
    }

    fn positions(&self) -> Vec<Option<String>> {
        let lineage = Lineage::first(STREAM);
        let positions = self.list.lines().map(|line| {
            let hidden = line.hidden.as_ref().and_then(|it| it.position(&lineage)).unwrap_or_default();
            Some(line.record.position(&lineage)? + &hidden)
        });
        positions.collect()
    }

    fn keys(&self) -> Vec<(Bytes32, u32, u32)> {
        self.list.lines().map(|line| (line.record.message_id, line.fingerprint, line.twins)).collect()
    }

    fn reasons(&self) -> Vec<&Skip> {
        self.list.skipped.iter().map(|it| &it.reason).collect()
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
    assert_eq!(chat.reasons(), [&Skip::Author]);
}

#[test]
fn a_record_of_another_type_is_skipped() {
    let mut chat = Chat::new();
    assert_eq!(chat.read(End::Newest, [record(1, 1, "ben", "\"one\""), record(2, 2, "ben", "2")]), "ben 2");
    assert!(matches!(chat.reasons()[..], [Skip::Invalid(_)]));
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
    for item in lane() {
        let parsed = parse(item.content());
        chat.list.recheck(&(item.number.cast_signed(), item), parsed);
    }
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
fn a_position_covers_the_refused_and_invalid_records_that_directly_follow_in_either_direction() {
    let lane = || {
        let authors = [(1, "ben"), (2, "forger"), (3, "forger"), (4, "ben"), (6, "forger")];
        let mut lane = Vec::from(authors.map(|(id, author)| record(id.into(), id, author, "1")));
        lane.insert(4, record(5, 5, "ben", "null"));
        lane
    };
    let expected = [Some(position_at(1, 1) + &position_at(3, 3)), Some(position_at(4, 4) + &position_at(6, 6))];
    for split in 0..=lane().len() {
        let (mut chat, mut earlier) = (Chat::new(), lane());
        let later = earlier.split_off(split);
        chat.read(End::Newest, later);
        chat.read(End::Oldest, earlier.into_iter().rev());
        assert_eq!(chat.positions(), expected, "{split}");
    }
}

#[test]
fn a_durable_entry_stays_although_the_outbox_has_forgotten_it() {
    let mut chat = Chat::new();
    chat.outbox(&[row(1, 1, "1", OutboxState::Sent)]);
    let durable = DurableAppend { record_id: RecordId::Standard(record_id(5)), evidence: Bytes32::ZERO };
    chat.own.note_durable(1, Bytes32([1; 32]), durable);
    assert_eq!(chat.outbox(&[]), "ada 1");
}

#[test]
fn only_the_lists_of_an_entrys_lane_hear_of_it() {
    let mut chat = Chat::new();
    let other = chat.own.listen(vec![STREAM]);
    chat.outbox(&[row(1, 1, "1", OutboxState::Queued)]);
    assert_eq!(other.signal.version(), 0);
    assert_eq!(chat.own.listen(vec![Bytes32::ZERO]).changes.borrow().len(), 1);
}

#[test]
fn dropped_messages_can_be_read_again() {
    let mut chat = Chat::new();
    let lane = || [1, 2, 3].map(|id| record(id.into(), id, "ben", &id.to_string()));
    chat.read(End::Newest, lane());
    assert_eq!(chat.list.drop_oldest(2), Some(3));
    assert_eq!(chat.read(End::Oldest, lane().into_iter().rev().skip(1)), "ben 1, ben 2, ben 3");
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
