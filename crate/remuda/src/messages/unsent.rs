//! Turns listings of the outbox into the changes of the user's own messages at the end of a list.

use remuda_client::Keyring;
use remuda_position::outbox::hold::Hold;
use remuda_position::outbox::{OutboxEntry, OutboxState, HEAD};
use remuda_verify::authors::Envelope;
use remuda_wire::Bytes32;

use super::repeats::fingerprint;
use crate::item::plaintext;
use crate::Failure;

/// The content of an entry, as readers will get it.
pub struct Content {
    /// The payload without its encryption and signature.
    pub bytes: Vec<u8>,
    /// The one that the entry's record will have.
    pub fingerprint: u32,
    /// The date that readers will show.
    pub created_at_ms: u64,
}

/// An entry of the outbox, and the reason why it is held.
pub type Row = (Option<Hold>, OutboxEntry);

/// A change of one entry.
pub enum Change<'a> {
    /// It is new, or has another state. It has no content if the device lacks its key.
    Open(&'a Row, Option<Content>),
    /// It is durable. The outbox has dropped its payload, so a list keeps that until it has read the entry's place.
    Durable(&'a Row),
    /// The entry with this number was withdrawn, dismissed or set aside, or has moved.
    Gone(u64),
}

struct Listed {
    number: u64,
    lane_id: Bytes32,
    message_id: Bytes32,
    state: OutboxState,
    hold: Option<Hold>,
    is_readable: bool,
}

/// The entries that were not durable in the last listing, ascending.
#[derive(Default)]
pub struct Unsent(Vec<Listed>);

impl Unsent {
    /// The changes since the last listing. Those of [`Change::Gone`] come first.
    pub fn update<'a>(&mut self, listing: &[&'a Row], keyring: Option<&Keyring>, has_authors: bool) -> Vec<Change<'a>> {
        self.update_after(HEAD, listing, keyring, has_authors)
    }

    /// The number of the last entry that was not durable. A listing after it has every new entry.
    pub fn last_number(&self) -> u64 {
        self.0.last().map_or(HEAD, |it| it.number)
    }

    /// As [`Self::update`], for a listing of only the entries after the number `after`.
    pub fn update_after<'a>(
        &mut self,
        after: u64,
        listing: &[&'a Row],
        keyring: Option<&Keyring>,
        has_authors: bool,
    ) -> Vec<Change<'a>> {
        let first = self.0.partition_point(|it| it.number <= after);
        let mut earlier: Vec<_> = self.0.split_off(first).into_iter().map(|it| (it, false)).collect();
        let mut changes = Vec::new();
        let withdrawn = Failure::withdrawn_append().code;
        for &row in listing {
            let (hold, entry) = row;
            let is_withdrawn = matches!(&entry.state, OutboxState::Failed(failure) if *failure.code == *withdrawn);
            // Another person may have written an entry that is set aside.
            if is_withdrawn || matches!(hold, Some(Hold::SetAside(_))) {
                continue;
            }
            let (number, lane_id, message_id) = (entry.number, entry.request.lane_id, entry.request.client_message_id);
            let found = earlier.binary_search_by_key(&number, |(it, _)| it.number).ok().map(|at| &mut earlier[at]);
            let known = found.filter(|(it, _)| (it.lane_id, it.message_id) == (lane_id, message_id));
            let known = known.map(|(it, is_kept)| {
                *is_kept = true;
                &*it
            });
            if matches!(entry.state, OutboxState::Durable(_)) {
                changes.extend(known.map(|_| Change::Durable(row)));
                continue;
            }
            let unchanged = known.filter(|it| it.state == entry.state && it.hold == *hold);
            let mut is_readable = unchanged.is_some_and(|it| it.is_readable);
            if !is_readable {
                let content = open(entry, keyring, has_authors);
                is_readable = content.is_some();
                if is_readable || unchanged.is_none() {
                    changes.push(Change::Open(row, content));
                }
            }
            self.0.push(Listed {
                number,
                lane_id,
                message_id,
                state: entry.state.clone(),
                hold: hold.clone(),
                is_readable,
            });
        }
        let gone = earlier.iter().filter(|(_, is_kept)| !is_kept).map(|(it, _)| Change::Gone(it.number));
        gone.chain(changes).collect()
    }
}

pub(super) fn open(entry: &OutboxEntry, keyring: Option<&Keyring>, has_authors: bool) -> Option<Content> {
    let header = entry.request.header();
    let payload = plaintext(&header, entry.request.payload.to_vec(), keyring).ok()?;
    let envelope = Envelope::parse(&payload).filter(|_| has_authors);
    let signed_at_ms = envelope.and_then(|it| it.signed_at_ms(&header.client_message_id));
    let bytes = envelope.map_or(&payload[..], |it| it.content).to_vec();
    Some(Content { fingerprint: fingerprint(&bytes), created_at_ms: super::date_of(&header, signed_at_ms), bytes })
}
