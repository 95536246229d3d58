//! Follows the outbox for all lists of one client. It opens each entry once, and wakes only the lists of its lane.

use std::cell::RefCell;
use std::rc::{Rc, Weak};

use remuda_client::Keyring;
use remuda_position::outbox::hold::Hold;
use remuda_position::outbox::{DurableAppend, OutboxEntry, OutboxState, HEAD};
use remuda_verify::authors::Envelope;
use remuda_wire::Bytes32;

use super::Signal;
use crate::item::plaintext;
use crate::messages::date_of;
use crate::messages::repeats::fingerprint;
use crate::{Client, Failure};

/// An entry of the outbox, and the reason why it is held.
pub type Row = (Option<Hold>, OutboxEntry);

/// The content of an entry, as readers will get it.
pub struct Content {
    /// The payload without its encryption and signature.
    pub bytes: Vec<u8>,
    /// The one that the entry's record will have.
    pub fingerprint: u32,
    /// The date that readers will show.
    pub created_at_ms: u64,
}

/// An entry that a list shows.
pub struct OwnRow {
    pub hold: Option<Hold>,
    pub entry: OutboxEntry,
    /// `None` if the device lacks its key. The outbox drops the payload of a durable entry, which keeps this.
    pub content: Option<Rc<Content>>,
}

#[derive(Clone)]
pub enum OwnChange {
    /// It is new, or has another state. A list keeps a durable one until it has read that place.
    Set(Rc<OwnRow>),
    /// The entry with this number was withdrawn, dismissed or set aside, or has moved.
    Gone(u64),
}

/// The changes of some lanes that one list has not taken yet.
pub struct Listener {
    lanes: Vec<Bytes32>,
    pub changes: RefCell<Vec<OwnChange>>,
    pub signal: Signal,
}

#[derive(Default)]
pub struct OwnMessages {
    /// The entries that were not durable in the last listing, ascending.
    rows: RefCell<Vec<Rc<OwnRow>>>,
    listeners: RefCell<Vec<Weak<Listener>>>,
}

impl OwnMessages {
    /// The listener starts with the known entries, and ends when it is dropped.
    pub fn listen(&self, lanes: Vec<Bytes32>) -> Rc<Listener> {
        let rows = self.rows.borrow();
        let known = rows.iter().filter(|row| lanes.contains(&row.entry.request.lane_id));
        let changes = RefCell::new(known.cloned().map(OwnChange::Set).collect());
        let listener = Rc::new(Listener { lanes, changes, signal: Signal::default() });
        let mut listeners = self.listeners.borrow_mut();
        listeners.retain(|it| it.strong_count() > 0);
        listeners.push(Rc::downgrade(&listener));
        listener
    }

    /// The number of the last entry that was not durable. A listing after it has every new entry.
    pub fn last_number(&self) -> u64 {
        self.rows.borrow().last().map_or(HEAD, |row| row.entry.number)
    }

    pub fn has_failed(&self) -> bool {
        self.rows.borrow().iter().any(|row| matches!(row.entry.state, OutboxState::Failed(_)))
    }

    /// Takes a listing of the entries after the number `after`.
    pub fn update(&self, after: u64, listing: Vec<Row>, keyring: Option<&Keyring>, has_authors: bool) {
        let mut rows = self.rows.borrow_mut();
        let first = rows.partition_point(|row| row.entry.number <= after);
        let mut earlier = rows.split_off(first).into_iter().peekable();
        for (hold, entry) in listing.into_iter().filter(is_listed) {
            let is_same = |row: &Rc<OwnRow>| {
                let ids = |it: &OutboxEntry| (it.number, it.request.lane_id, it.request.client_message_id);
                ids(&row.entry) == ids(&entry)
            };
            while let Some(gone) = earlier.next_if(|row| row.entry.number <= entry.number && !is_same(row)) {
                self.tell(&gone, &OwnChange::Gone(gone.entry.number));
            }
            let known = earlier.next_if(is_same);
            let is_durable = matches!(entry.state, OutboxState::Durable(_));
            if is_durable && known.is_none() {
                continue;
            }
            let content = known.as_ref().and_then(|row| row.content.clone());
            let content = content.or_else(|| open(&entry, keyring, has_authors).filter(|_| !is_durable).map(Rc::new));
            let unchanged = known.filter(|row| {
                row.entry.state == entry.state && row.hold == hold && row.content.is_some() == content.is_some()
            });
            let row = unchanged.unwrap_or_else(|| self.set(OwnRow { hold, entry, content }));
            rows.extend((!is_durable).then_some(row));
        }
        for gone in earlier {
            self.tell(&gone, &OwnChange::Gone(gone.entry.number));
        }
    }

    /// In a burst, the outbox can forget a durable entry before the next listing.
    pub fn note_durable(&self, number: u64, message_id: Bytes32, durable: DurableAppend) {
        let mut rows = self.rows.borrow_mut();
        let Ok(at) = rows.binary_search_by_key(&number, |row| row.entry.number) else { return };
        if rows[at].entry.request.client_message_id == message_id {
            let row = rows.remove(at);
            let entry = OutboxEntry { state: OutboxState::Durable(durable), ..row.entry.clone() };
            self.set(OwnRow { hold: None, entry, content: row.content.clone() });
        }
    }

    fn set(&self, row: OwnRow) -> Rc<OwnRow> {
        let row = Rc::new(row);
        self.tell(&row, &OwnChange::Set(Rc::clone(&row)));
        row
    }

    fn tell(&self, row: &OwnRow, change: &OwnChange) {
        for listener in self.listeners.borrow().iter().filter_map(Weak::upgrade) {
            if listener.lanes.contains(&row.entry.request.lane_id) {
                listener.changes.borrow_mut().push(change.clone());
                listener.signal.raise();
            }
        }
    }
}

/// Another person may have written an entry that is set aside.
fn is_listed((hold, entry): &Row) -> bool {
    let is_withdrawn = matches!(&entry.state, OutboxState::Failed(it) if *it.code == *Failure::withdrawn_append().code);
    !is_withdrawn && !matches!(hold, Some(Hold::SetAside(_)))
}

impl Client {
    #[doc(hidden)]
    pub const fn own_messages(&self) -> &OwnMessages {
        &self.reading.own
    }

    /// The outbox's entries after a number. It leaves out those that are still sealed for a replaced stream.
    #[doc(hidden)]
    pub async fn list_own(&self, after: u64) -> Result<Vec<Row>, Failure> {
        let mut listing = self.outbox()?.list(&self.store.outboxes(false)?, after, usize::MAX).await?;
        listing.retain(|(hold, entry)| hold.is_none() || entry.request.stream_id == self.stream_id);
        Ok(listing)
    }

    /// Gives a result of [`Self::list_own`] to the lists.
    #[doc(hidden)]
    pub fn update_own(&self, after: u64, listing: Vec<Row>) {
        self.reading.own.update(after, listing, self.keyring().as_deref(), self.authors().is_some());
    }
}

pub fn open(entry: &OutboxEntry, keyring: Option<&Keyring>, has_authors: bool) -> Option<Content> {
    let header = entry.request.header();
    let payload = plaintext(&header, entry.request.payload.to_vec(), keyring).ok()?;
    let envelope = Envelope::parse(&payload).filter(|_| has_authors);
    let signed_at_ms = envelope.and_then(|it| it.signed_at_ms(&header.client_message_id));
    let bytes = envelope.map_or(&payload[..], |it| it.content).to_vec();
    Some(Content { fingerprint: fingerprint(&bytes), created_at_ms: date_of(&header, signed_at_ms), bytes })
}
