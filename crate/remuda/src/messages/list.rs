//! The entries of one list. It does no I/O.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;

use remuda_position::outbox::{OutboxEntry, OutboxState};
use remuda_wire::erasure::{Order, Target};
use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordId;
use remuda_wire::{Bytes32, Remedy};
use serde::de::DeserializeOwned;

use super::range::Range;
use super::unsent::{Change, Content};
use super::{date_of, position, Lineage, Skip};
use crate::{Authorship, Failure, ReadItem};

/// A message of the lane, or one that the user has appended and the lane does not show yet.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Entry<T> {
    /// Unique in the list, and the same before and after the confirmation.
    pub key: String,
    /// The id that its writer has chosen. Another message can name it, for instance in a reply.
    pub id: Bytes32,
    /// The user who signed it. `None` on a stream without authors, for the owner, and while the author cannot be checked.
    pub author: Option<String>,
    /// Whether the stream's owner has signed it.
    pub is_owner: bool,
    /// The message, as last edited.
    pub data: T,
    /// By the writer's clock, in milliseconds since 1970.
    pub created_at_ms: u64,
    /// The date of the edit that gives `data`.
    pub edited_at_ms: Option<u64>,
    /// In the order in which they came.
    pub reactions: Vec<Reaction>,
    /// How far it has come, with the user's edits and reactions.
    pub state: State,
    /// Its lane.
    pub lane_id: Bytes32,
    /// Its place in the stream, once it is confirmed.
    pub record_id: Option<RecordId>,
    /// Its name once it is confirmed, the same on every device and after a recovery. A later message has a greater one.
    ///
    /// Retries and refused records that directly follow the message add an end to it, so that they count as read.
    pub position: Option<String>,
}

impl<T> Entry<T> {
    pub(super) fn place(&self) -> Option<StreamPoint> {
        self.record_id.map(StreamPoint::before)
    }
}

/// One text with which users have reacted to an [`Entry`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Reaction {
    /// Usually an emoji.
    pub reaction: String,
    /// In the order in which they reacted.
    pub users: Vec<String>,
}

/// How far an [`Entry`] has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    /// It is stored on this device, and the client is sending it.
    Unsent,
    /// It will not be sent. It stays until [`super::Messages::dismiss`].
    Failed(Failure),
    /// It is durable at the provider, by the provider's signature.
    Confirmed,
}

/// Something that may have been a message, and that a list leaves out.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Skipped {
    /// Why it is left out.
    pub reason: Skip,
    /// Its place in the stream. A gap has none.
    pub record_id: Option<RecordId>,
    /// The position of its record. A gap has none.
    pub position: Option<String>,
    lane_id: Option<Bytes32>,
    pub(super) message_id: Option<Bytes32>,
}

/// The end of a list at which items are added.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum End {
    Oldest,
    Newest,
}

pub struct List<T> {
    /// The author of the outbox's entries.
    user: Option<String>,
    lineage: Rc<Lineage>,
    pub range: Range,
    read: VecDeque<Entry<T>>,
    /// Whether the newest item that is not hidden is the last entry. `None` before the first such item.
    ends_with_entry: Option<bool>,
    /// The position of the last of the hidden records with which the read items start.
    leading_hidden: Option<String>,
    /// The authors of the read entries, by their first keys.
    authors: BTreeMap<String, Vec<Option<String>>>,
    /// The entries of the outbox, by their numbers.
    own: BTreeMap<u64, Entry<T>>,
    /// The point after the newest record that was read, also if that is no message.
    passed: StreamPoint,
    /// The place of the oldest such record.
    pub first_place: Option<StreamPoint>,
    /// The erasure orders that it has met.
    pub orders: Vec<Order>,
    pub skipped: Vec<Skipped>,
    /// The failures that the application should hear of.
    pub reports: Vec<Failure>,
}

impl<T: DeserializeOwned> List<T> {
    pub fn new(user: Option<String>, lineage: Rc<Lineage>) -> Self {
        Self {
            user,
            lineage,
            ends_with_entry: None,
            leading_hidden: None,
            range: Range::default(),
            read: VecDeque::new(),
            authors: BTreeMap::new(),
            own: BTreeMap::new(),
            passed: StreamPoint::START,
            first_place: None,
            orders: Vec::new(),
            skipped: Vec::new(),
            reports: Vec::new(),
        }
    }

    /// The number of messages that were read from the lane.
    pub fn count(&self) -> usize {
        self.read.len()
    }

    pub fn oldest_place(&self) -> Option<StreamPoint> {
        self.read.front()?.place()
    }

    pub fn take_last(&mut self) -> Option<Entry<T>> {
        self.read.pop_back()
    }

    /// The read messages, and then the user's others.
    pub fn entries(&self) -> impl Iterator<Item = &Entry<T>> {
        let mut keys = BTreeSet::new();
        // An append that was tried again stands for its failed attempt.
        let own = self.own.values().rev().filter(|it| !self.authors.contains_key(&it.key) && keys.insert(&it.key));
        self.read.iter().chain(own.collect::<Vec<_>>().into_iter().rev())
    }

    /// The numbers of the outbox's entries with this key.
    pub fn numbers_of(&self, key: &str) -> Vec<u64> {
        self.own.iter().filter(|(_, entry)| entry.key == key).map(|(number, _)| *number).collect()
    }

    pub fn add(&mut self, item: &ReadItem, end: End) {
        self.passed = self.passed.max(item.end().unwrap_or(StreamPoint::START));
        let place = item.stored.record().map(|(id, ..)| StreamPoint::before(id));
        self.first_place = self.first_place.into_iter().chain(place).min();
        self.drop_passed();
        if let Some(order) = item.stored.erasure_order() {
            self.erase(&order);
            self.orders.push(order);
        }
        if !self.fits(item, end) {
            return;
        }
        let before = self.count();
        if !item.is_repeat {
            match self.decode(item) {
                Ok(Some(entry)) => self.show(entry, end),
                Ok(None) => {}
                Err(reason) => self.skip(reason, item),
            }
        }
        if item.is_repeat || Skip::of(item) == Some(Skip::Author) {
            self.note_hidden(item, end);
        } else {
            self.note_visible(self.count() > before, end);
        }
    }

    fn fits(&mut self, item: &ReadItem, end: End) -> bool {
        let is_bounded = self.range.after.is_some() || self.range.through.is_some();
        let position = is_bounded.then(|| self.lineage.position_of(item)).flatten();
        let fit = self.range.fit(position.as_deref(), end);
        if fit.is_first {
            self.clear();
        }
        fit.is_within
    }

    fn clear(&mut self) {
        self.read.clear();
        self.authors.clear();
        self.skipped.clear();
        (self.ends_with_entry, self.leading_hidden) = (None, None);
    }

    /// Starts again after a hole, as on a new device.
    pub fn leap(&mut self) {
        self.clear();
        self.first_place = None;
    }

    /// The retained history has ended before the start of the range.
    pub fn note_gap(&mut self) {
        self.reports.extend(report_of(&Skip::Gap));
        self.skipped.push(Skipped {
            reason: Skip::Gap,
            record_id: None,
            position: None,
            lane_id: None,
            message_id: None,
        });
    }

    /// Whether it has read the record at this position, also if that is no message.
    pub fn has_record(&self, wanted: &str) -> bool {
        let positions = self.read.iter().map(|it| &it.position).chain(self.skipped.iter().map(|it| &it.position));
        positions.flatten().any(|it| position::of_record(it) == wanted)
    }

    /// The position of a message ends with that of the last hidden record which directly follows it.
    fn note_hidden(&mut self, item: &ReadItem, end: End) {
        let hidden = self.lineage.position_of(item);
        match (end, self.ends_with_entry) {
            (End::Oldest, _) => self.leading_hidden = self.leading_hidden.take().or(hidden),
            (End::Newest, None) => self.leading_hidden = hidden,
            (End::Newest, Some(true)) => extend_position(self.read.back_mut(), hidden),
            (End::Newest, Some(false)) => {}
        }
    }

    fn note_visible(&mut self, is_entry: bool, end: End) {
        if end == End::Newest || self.ends_with_entry.is_none() {
            self.ends_with_entry = Some(is_entry);
        }
        if end == End::Oldest {
            extend_position(self.read.front_mut().filter(|_| is_entry), self.leading_hidden.take());
        }
    }

    /// `None` for an item that is no application record.
    fn decode(&self, item: &ReadItem) -> Result<Option<Entry<T>>, Skip> {
        Skip::of(item).map_or(Ok(()), Err)?;
        let content = item.subject().and(item.content());
        let (Some((record_id, _, header, _)), Some(content)) = (item.stored.record(), content) else { return Ok(None) };
        let verdict = item.verdict.as_ref();
        Ok(Some(Entry {
            key: key_of(header.client_message_id, item.fingerprint),
            id: header.client_message_id,
            author: verdict.and_then(|it| it.author()).map(str::to_owned),
            is_owner: verdict.is_some_and(|it| it.authorship == Some(Authorship::Owner)),
            data: serde_json::from_slice(content).map_err(|error| Skip::Invalid(error.to_string()))?,
            created_at_ms: date_of(header, verdict.and_then(|it| it.signed_at_ms)),
            edited_at_ms: None,
            reactions: Vec::new(),
            state: State::Confirmed,
            lane_id: header.lane_id,
            record_id: Some(record_id),
            position: self.lineage.position_of(item),
        }))
    }

    /// Takes an item again, whose author could not be checked when it was added.
    pub fn recheck(&mut self, item: &ReadItem) {
        let record_id = item.stored.record().map(|(id, ..)| id);
        let Some(at) = self.read.iter().position(|entry| entry.record_id == record_id) else { return };
        match self.decode(item) {
            Ok(Some(Entry { key, author, is_owner, created_at_ms, .. })) if !item.is_repeat => {
                let authors = self.authors.entry(key).or_default();
                if author.is_none() || !authors.contains(&author) {
                    authors.push(author.clone());
                    let entry = &mut self.read[at];
                    (entry.author, entry.is_owner, entry.created_at_ms) = (author, is_owner, created_at_ms);
                    return;
                }
            }
            Ok(_) => {}
            Err(reason) => self.skip(reason, item),
        }
        self.read.remove(at);
    }

    fn skip(&mut self, reason: Skip, item: &ReadItem) {
        let (record_id, lane_id) = item.stored.record().map(|(id, _, header, _)| (id, header.lane_id)).unzip();
        let message_id = item.stored.record().map(|(_, _, header, _)| header.client_message_id);
        self.reports.extend(report_of(&reason));
        self.skipped.push(Skipped { reason, record_id, position: self.lineage.position_of(item), lane_id, message_id });
    }

    /// A reader that pages backwards can meet the original of a message whose copy it shows.
    fn show(&mut self, mut entry: Entry<T>, end: End) {
        let authors = self.authors.entry(entry.key.clone()).or_default();
        if authors.contains(&entry.author) {
            return;
        }
        if !authors.is_empty() {
            entry.key = format!("{} {}", entry.key, authors.len());
        }
        authors.push(entry.author.clone());
        match end {
            End::Oldest => self.read.push_front(entry),
            End::Newest => self.read.push_back(entry),
        }
    }

    /// Leaves the list as a new reader would have it.
    pub fn erase(&mut self, order: &Order) {
        let is_erased = |id: Option<RecordId>, lane_id: Option<Bytes32>| {
            id.filter(|_| lane_id == Some(order.lane_id)).map(StreamPoint::before).is_some_and(|place| {
                match &order.target {
                    Target::Records(records) => records.iter().any(|it| it.place == place),
                    Target::Through(last) => place <= *last,
                    Target::Files(_) | Target::Edits(_) => false,
                }
            })
        };
        for skipped in self.skipped.iter_mut().filter(|it| is_erased(it.record_id, it.lane_id)) {
            skipped.reason = Skip::Erased;
        }
        let erased = self.read.iter().filter(|it| is_erased(it.record_id, Some(it.lane_id)));
        self.skipped.extend(erased.map(|it| Skipped {
            reason: Skip::Erased,
            record_id: it.record_id,
            position: it.position.as_deref().map(|it| position::of_record(it).to_owned()),
            lane_id: Some(order.lane_id),
            message_id: Some(it.id),
        }));
        self.read.retain(|it| !is_erased(it.record_id, Some(it.lane_id)));
    }

    /// A list that ends at a position shows no unsent message.
    pub fn apply(&mut self, change: Change<'_>) {
        if self.range.through.is_some() {
            return;
        }
        match change {
            Change::Open((_, entry), Some(content)) => self.list_own(entry, content),
            Change::Open((_, entry), None) if entry.state.is_ended() => self.reports.push(lost_key()),
            Change::Open(_, None) => {}
            Change::Durable((_, entry)) => {
                if let (Some(own), OutboxState::Durable(durable)) = (self.own.get_mut(&entry.number), &entry.state) {
                    (own.state, own.record_id) = (State::Confirmed, Some(durable.record_id));
                    own.position = Some(self.lineage.position(durable.record_id, &own.id));
                }
                self.drop_passed();
            }
            Change::Gone(number) => drop(self.own.remove(&number)),
        }
    }

    /// A payload of another type is no message of this list, as it will be none once it is read.
    fn list_own(&mut self, entry: &OutboxEntry, Content { bytes, fingerprint, created_at_ms }: Content) {
        let Ok(data) = serde_json::from_slice(&bytes) else { return };
        let state = match &entry.state {
            OutboxState::Failed(why) => State::Failed(Failure::new(&why.code, Remedy::Surface, &why.meaning)),
            _ => State::Unsent,
        };
        let (id, author) = (entry.request.client_message_id, self.user.clone());
        let (key, lane_id) = (key_of(id, fingerprint), entry.request.lane_id);
        let own = Entry {
            key,
            id,
            author,
            is_owner: false,
            data,
            created_at_ms,
            edited_at_ms: None,
            reactions: Vec::new(),
            state,
            lane_id,
            record_id: None,
            position: None,
        };
        self.own.insert(entry.number, own);
    }

    fn drop_passed(&mut self) {
        self.own.retain(|_, entry| entry.record_id.is_none_or(|id| StreamPoint::before(id) >= self.passed));
    }
}

fn extend_position<T>(entry: Option<&mut Entry<T>>, hidden: Option<String>) {
    if let (Some(own), Some(hidden)) = (entry.and_then(|it| it.position.as_mut()), hidden) {
        *own = [position::of_record(own), &hidden].concat();
    }
}

fn key_of(id: Bytes32, fingerprint: u32) -> String {
    format!("{id} {fingerprint}")
}

/// Other skipped records may be no messages at all.
fn report_of(reason: &Skip) -> Option<Failure> {
    let (code, meaning) = match reason {
        Skip::Gap => ("client/messages-missing", "Messages may have expired before this client read them."),
        Skip::Author => {
            ("client/author-rejected", "A message was skipped, because no member who could write its lane signed it.")
        }
        _ => return None,
    };
    Some(Failure::new(code, Remedy::Surface, meaning))
}

fn lost_key() -> Failure {
    let meaning = "A message was not sent, because this device has lost its key. Ask the user to write it again.";
    Failure::new("encryption/no-key", Remedy::Surface, meaning)
}
