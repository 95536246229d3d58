//! The entries of a list, as the crate gives them.

use std::rc::Rc;

use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordId;
use remuda_wire::Bytes32;

use super::{Lineage, Reaction, Skip, State};
use crate::lists::list::{self, Line};
use crate::lists::Shown;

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

impl<T> Entry<Rc<T>> {
    /// `None` never occurs, because only a parsed record becomes a line.
    pub(super) fn of(shown: Shown<'_, Option<Rc<T>>>, lineage: &Lineage) -> Option<Self> {
        let Shown { line, edit, reactions, open } = shown;
        let hidden = line.hidden.as_ref().and_then(|record| record.position(lineage)).unwrap_or_default();
        Some(Self {
            key: key_of(line),
            id: line.record.message_id,
            author: line.signer.author.clone(),
            is_owner: line.signer.is_owner,
            data: edit.unwrap_or(line).data.clone()?,
            created_at_ms: line.created_at_ms,
            edited_at_ms: edit.map(|edit| edit.created_at_ms),
            reactions,
            state: open.map_or(State::Confirmed, |open| open.state.clone()),
            lane_id: line.record.lane_id,
            record_id: line.record.id,
            position: line.record.position(lineage).map(|own| own + &hidden),
        })
    }

    /// The application gets its own copy of the data.
    pub(super) fn unshared(self) -> Entry<T>
    where
        T: Clone,
    {
        Entry {
            key: self.key,
            id: self.id,
            author: self.author,
            is_owner: self.is_owner,
            data: Rc::unwrap_or_clone(self.data),
            created_at_ms: self.created_at_ms,
            edited_at_ms: self.edited_at_ms,
            reactions: self.reactions,
            state: self.state,
            lane_id: self.lane_id,
            record_id: self.record_id,
            position: self.position,
        }
    }
}

impl<T> Entry<T> {
    pub(super) fn place(&self) -> Option<StreamPoint> {
        self.record_id.map(StreamPoint::before)
    }
}

pub fn key_of<T>(line: &Line<T>) -> String {
    let (id, fingerprint) = line.key();
    match line.twins {
        0 => format!("{id} {fingerprint}"),
        twins => format!("{id} {fingerprint} {twins}"),
    }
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
}

impl Skipped {
    pub(super) fn of<T>(skipped: &list::Skipped<T>, lineage: &Lineage) -> Self {
        let (record_id, position) = skipped.record.map_or((None, None), |it| (it.id, it.position(lineage)));
        Self { reason: skipped.reason.clone(), record_id, position }
    }
}
