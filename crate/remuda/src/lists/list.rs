//! The lines of one lane's list, without their edits and reactions. It does no I/O.

use std::collections::VecDeque;
use std::rc::Rc;

use remuda_position::outbox::OutboxState;
use remuda_verify::sorted::SortedMap;
use remuda_wire::erasure::{Order, Target};
use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordId;
use remuda_wire::{Bytes32, Remedy};

use super::change::Change;
use super::own::OwnRow;
use super::{Data, Parsed};
use crate::messages::{date_of, Lineage, Skip, State};
use crate::reader::Numbered;
use crate::{Authorship, Failure, ReadItem};

/// The index of keys is built anew once it has this many of dropped lines.
const STALE_KEYS: usize = 1_024;

/// A message's id and the fingerprint of its content. Any member can use an id, so an id alone confirms nothing.
pub type Key = (Bytes32, u32);

/// Who has signed a message. Neither is set on a stream without authors, and while the author cannot be checked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Signer {
    pub author: Option<String>,
    pub is_owner: bool,
}

impl Signer {
    pub const fn is_known(&self) -> bool {
        self.author.is_some() || self.is_owner
    }
}

/// The record of a line or of a skipped item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Record {
    pub lane_id: Bytes32,
    pub message_id: Bytes32,
    /// `None` until the provider has stored it.
    pub id: Option<RecordId>,
}

impl Record {
    fn of(item: &ReadItem) -> Option<Self> {
        let (id, _, header, _) = item.stored.record()?;
        Some(Self { lane_id: header.lane_id, message_id: header.client_message_id, id: Some(id) })
    }

    pub fn place(&self) -> Option<StreamPoint> {
        self.id.map(StreamPoint::before)
    }

    pub fn position(&self, lineage: &Lineage) -> Option<String> {
        Some(lineage.position(self.id?, &self.message_id))
    }

    fn is_erased_by(&self, order: &Order) -> bool {
        self.place().filter(|_| self.lane_id == order.lane_id).is_some_and(|place| match &order.target {
            Target::Records(records) => records.iter().any(|it| it.place == place),
            Target::Through(last) => place <= *last,
            Target::Files(_) | Target::Edits(_) => false,
        })
    }
}

/// A message of the lane, or an entry of the outbox.
pub struct Line<T> {
    pub data: T,
    pub change: Option<Box<Change>>,
    /// That of its item, or of its entry.
    pub number: i64,
    pub record: Record,
    pub fingerprint: u32,
    /// The number of earlier lines with its key. Two members can send the same bytes under one id.
    pub twins: u32,
    pub signer: Signer,
    pub created_at_ms: u64,
    pub state: State,
    /// The last of the hidden records that directly follow it. Its position covers them, so that they count as read.
    pub hidden: Option<Rc<Record>>,
    /// Whether the device lacked its certificate.
    pub is_unchecked: bool,
}

impl<T> Line<T> {
    pub const fn key(&self) -> Key {
        (self.record.message_id, self.fingerprint)
    }
}

/// Something that may have been a message.
pub struct Skipped<T> {
    pub data: T,
    pub number: i64,
    pub reason: Skip,
    /// A gap has none.
    pub record: Option<Record>,
}

/// The end of a list at which items are added.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum End {
    Oldest,
    Newest,
}

pub struct List<T> {
    /// Oldest first.
    pub read: VecDeque<Line<T>>,
    /// The entries of the outbox, ascending.
    pub own: Vec<Line<T>>,
    /// The failed entries whose key the device has lost, with their numbers.
    pub unreadable: Vec<(i64, T)>,
    pub skipped: Vec<Skipped<T>>,
    /// The erasure orders that it has met.
    pub orders: Vec<Order>,
    /// It has the key of each read line, and some of dropped ones.
    keys: SortedMap<Key, ()>,
    /// Whether the newest item that is not hidden is the last line. `None` before the first such item.
    ends_with_line: Option<bool>,
    /// The last of the hidden records with which the read items start.
    leading_hidden: Option<Rc<Record>>,
    /// The point after the newest record that was read, also if that is no message.
    pub passed: StreamPoint,
    /// The place of the oldest such record.
    pub first_place: Option<StreamPoint>,
    /// The lines that orders have erased since the last look.
    pub erased_lines: usize,
}

impl<T> Default for List<T> {
    fn default() -> Self {
        Self {
            read: VecDeque::new(),
            own: Vec::new(),
            unreadable: Vec::new(),
            skipped: Vec::new(),
            orders: Vec::new(),
            keys: SortedMap::new(),
            ends_with_line: None,
            leading_hidden: None,
            passed: StreamPoint::START,
            first_place: None,
            erased_lines: 0,
        }
    }
}

impl<T: Data> List<T> {
    pub fn oldest_place(&self) -> Option<StreamPoint> {
        self.read.front()?.record.place()
    }

    /// The read lines, and then the user's others.
    pub fn lines(&self) -> impl Iterator<Item = &Line<T>> {
        let mut last_attempts = SortedMap::new();
        for line in &self.own {
            last_attempts.insert(line.key(), line.number);
        }
        // An append that was tried again stands for its failed attempt.
        let is_shown = move |line: &&Line<T>| {
            last_attempts.get(&line.key()) == Some(&line.number) && self.twins_of(line.key()).next().is_none()
        };
        self.read.iter().chain(self.own.iter().filter(is_shown))
    }

    /// The read lines with this key, newest first.
    fn twins_of(&self, key: Key) -> impl Iterator<Item = &Line<T>> {
        let searched = if self.keys.get(&key).is_some() { usize::MAX } else { 0 };
        self.read.iter().rev().take(searched).filter(move |line| line.key() == key)
    }

    /// The number of read lines before the record at a place. `None` unless it has read that record, as a message or not.
    pub fn index_of(&self, place: StreamPoint) -> Option<(usize, Record)> {
        let records = self.read.iter().map(|it| it.record).chain(self.skipped.iter().filter_map(|it| it.record));
        let record = records.into_iter().find(|it| it.place() == Some(place))?;
        Some((self.read.partition_point(|line| line.record.place() < Some(place)), record))
    }

    pub fn add(&mut self, (number, item): &Numbered, parsed: Parsed<T>, end: End) {
        let record = Record::of(item);
        self.passed = self.passed.max(item.end().unwrap_or_default());
        self.first_place = self.first_place.into_iter().chain(record.and_then(|it| it.place())).min();
        if let Some(order) = item.stored.erasure_order() {
            self.erase(&order);
            self.orders.push(order);
        }
        let count = self.read.len();
        let mut is_hidden = item.is_repeat;
        if !is_hidden {
            match decode(*number, item, parsed) {
                Ok(Some(line)) => is_hidden = !self.insert(line, end),
                Ok(None) => {}
                Err(skipped) => {
                    is_hidden = matches!(skipped.reason, Skip::Author | Skip::Invalid(_));
                    self.skipped.push(skipped);
                }
            }
        }
        match record.filter(|_| is_hidden) {
            Some(record) => self.note_hidden(record, end),
            None => self.note_visible(self.read.len() > count, end),
        }
    }

    /// A reader that pages backwards can meet the original of a message whose copy it shows. It then returns false.
    fn insert(&mut self, mut line: Line<T>, end: End) -> bool {
        for twin in self.twins_of(line.key()) {
            if twin.signer == line.signer {
                return false;
            }
            line.twins = line.twins.max(twin.twins + 1);
        }
        self.keys.insert(line.key(), ());
        match end {
            End::Oldest => self.read.push_front(line),
            End::Newest => self.read.push_back(line),
        }
        true
    }

    fn note_hidden(&mut self, record: Record, end: End) {
        let hidden = Some(Rc::new(record));
        match (end, self.ends_with_line, self.read.back_mut()) {
            (End::Oldest, ..) => self.leading_hidden = self.leading_hidden.take().or(hidden),
            (End::Newest, None, _) => self.leading_hidden = hidden,
            (End::Newest, Some(true), Some(last)) => last.hidden = hidden,
            (End::Newest, Some(_), _) => {}
        }
    }

    fn note_visible(&mut self, is_line: bool, end: End) {
        if end == End::Newest || self.ends_with_line.is_none() {
            self.ends_with_line = Some(is_line);
        }
        if end == End::Oldest {
            let hidden = self.leading_hidden.take();
            self.read.front_mut().filter(|_| is_line).into_iter().for_each(|first| first.hidden.clone_from(&hidden));
        }
    }

    /// Takes an item again, whose author could not be checked when it was added.
    pub fn recheck(&mut self, (number, item): &Numbered, parsed: Parsed<T>) {
        let Some(at) = self.read.iter().position(|line| line.number == *number && line.is_unchecked) else { return };
        match decode(*number, item, parsed) {
            Ok(Some(line)) if !item.is_repeat => {
                let is_copy = line.signer.is_known() && self.twins_of(line.key()).any(|it| it.signer == line.signer);
                if !is_copy {
                    let former = &mut self.read[at];
                    *former = Line { twins: former.twins, hidden: former.hidden.take(), ..line };
                    return;
                }
            }
            Ok(_) => {}
            Err(skipped) => self.skipped.push(skipped),
        }
        self.read.remove(at);
    }

    /// Drops the oldest lines, and returns the number before which the list then starts.
    pub fn drop_oldest(&mut self, count: usize) -> Option<i64> {
        let last = self.read.drain(..count).next_back()?;
        let front = self.read.front().map_or(last.number + 1, |line| line.number);
        self.skipped.retain(|it| it.number >= front);
        self.first_place = self.oldest_place().or(last.record.place().map(StreamPoint::next));
        self.leading_hidden = None;
        if self.keys.len() > self.read.len() + STALE_KEYS {
            self.keys = self.read.iter().map(|line| (line.key(), ())).collect();
        }
        Some(front)
    }

    /// Starts again after a hole, as on a new device.
    pub fn leap(&mut self) {
        let (own, unreadable) = (std::mem::take(&mut self.own), std::mem::take(&mut self.unreadable));
        let orders = std::mem::take(&mut self.orders);
        *self = Self { own, unreadable, orders, passed: self.passed, ..Self::default() };
    }

    /// Leaves the list as a new reader would have it.
    pub fn erase(&mut self, order: &Order) {
        // A history has many orders, and their records were erased before they were read.
        if !self.has_erased_by(order) {
            return;
        }
        for skipped in &mut self.skipped {
            if skipped.reason != Skip::Erased && skipped.record.is_some_and(|it| it.is_erased_by(order)) {
                skipped.reason = Skip::Erased;
                skipped.data.erase(order.at_ms);
            }
        }
        for mut line in std::mem::take(&mut self.read) {
            if !line.record.is_erased_by(order) {
                self.read.push_back(line);
                continue;
            }
            line.data.erase(order.at_ms);
            let Line { data, number, record, .. } = line;
            self.skipped.push(Skipped { data, number, reason: Skip::Erased, record: Some(record) });
            self.erased_lines += usize::from(matches!(order.target, Target::Records(_)));
        }
    }

    fn has_erased_by(&self, order: &Order) -> bool {
        let has_line = |place| self.read.binary_search_by_key(&Some(place), |line| line.record.place()).is_ok();
        let has_skipped =
            |it: &Skipped<T>| it.reason != Skip::Erased && it.record.is_some_and(|it| it.is_erased_by(order));
        match &order.target {
            Target::Records(records) => {
                records.iter().any(|it| has_line(it.place)) || self.skipped.iter().any(has_skipped)
            }
            Target::Through(_) => true,
            Target::Files(_) | Target::Edits(_) => false,
        }
    }

    /// A payload of another type is no message of this list, as it will be none once it is read.
    pub fn set_own(&mut self, OwnRow { entry, content, .. }: &OwnRow, parsed: Parsed<T>, signer: &Signer) {
        let number = entry.number.cast_signed();
        self.remove_own(entry.number);
        let (state, id) = match &entry.state {
            OutboxState::Failed(why) => (State::Failed(Failure::new(&why.code, Remedy::Surface, &why.meaning)), None),
            OutboxState::Durable(durable) => (State::Confirmed, Some(durable.record_id)),
            _ => (State::Unsent, None),
        };
        let Some(content) = content else {
            self.unreadable.extend(matches!(state, State::Failed(_)).then_some((number, parsed.data)));
            return;
        };
        let line = Line {
            data: parsed.data,
            change: parsed.change,
            number,
            record: Record { lane_id: entry.request.lane_id, message_id: entry.request.client_message_id, id },
            fingerprint: content.fingerprint,
            twins: 0,
            signer: signer.clone(),
            created_at_ms: content.created_at_ms,
            state,
            hidden: None,
            is_unchecked: false,
        };
        if parsed.refusal.is_none() && line.record.place().is_none_or(|place| place >= self.passed) {
            self.own.insert(self.own.partition_point(|it| it.number < number), line);
        }
    }

    pub fn remove_own(&mut self, number: u64) {
        let number = number.cast_signed();
        self.unreadable.retain(|(own, _)| *own != number);
        if let Ok(at) = self.own.binary_search_by_key(&number, |line| line.number) {
            self.own.remove(at);
        }
    }

    /// Drops the durable entries whose places it has read. Call it after a page of items.
    pub fn drop_passed(&mut self) {
        self.own.retain(|line| line.record.place().is_none_or(|place| place >= self.passed));
    }
}

/// `None` for an item that is no application record.
fn decode<T>(number: i64, item: &ReadItem, parsed: Parsed<T>) -> Result<Option<Line<T>>, Skipped<T>> {
    let Parsed { data, change, refusal } = parsed;
    if let Some(reason) = Skip::of(item).or(refusal.map(Skip::Invalid)) {
        return Err(Skipped { data, number, reason, record: Record::of(item) });
    }
    let (Some(record), Some((header, _)), Some(_)) = (Record::of(item), item.record(), item.subject()) else {
        return Ok(None);
    };
    let verdict = item.verdict.as_ref();
    let signer = Signer {
        author: verdict.and_then(|it| it.author()).map(str::to_owned),
        is_owner: verdict.is_some_and(|it| it.authorship == Some(Authorship::Owner)),
    };
    Ok(Some(Line {
        data,
        change,
        number,
        record,
        fingerprint: item.fingerprint,
        twins: 0,
        signer,
        created_at_ms: date_of(header, verdict.and_then(|it| it.signed_at_ms)),
        state: State::Confirmed,
        hidden: None,
        is_unchecked: item.is_unchecked(),
    }))
}
