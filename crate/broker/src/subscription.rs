//! One open subscription (§13): what it is owed next, computed before anything moves.

use remuda_wire::frame::ServerMessage;
use remuda_wire::request::Credit;
use remuda_wire::{erasure, Bytes32};
use tokio::sync::OwnedSemaphorePermit;

use crate::broker::Broker;
use crate::groups::GroupId;
use crate::outbox::{Outbox, Window};
use crate::refusal::{Code, Refusal};

mod fast;
mod group;
mod replay;

pub use fast::{Cursor, Fast};
pub use group::{Group, GroupCursors};
pub use replay::Replay;

/// What a subscription reads from.
#[derive(Debug)]
pub enum Source {
    /// Batches of a fast stream.
    Fast(Fast),
    /// Records of a standard stream.
    Replay(Replay),
    /// Leases or dead letters of a group.
    Group(Group),
}

/// One open subscription.
#[derive(Debug)]
pub struct Subscription {
    id: Bytes32,
    window: Window,
    source: Source,
    /// Counts it among its member's subscriptions.
    _slot: OwnedSemaphorePermit,
}

/// What sending a frame will change.
#[derive(Clone, Copy, Debug)]
enum Then {
    Fast(fast::Then),
    Replay(replay::Then),
    Group(group::Then),
    /// The subscription is over: its frame said so.
    End,
}

/// A frame that is owed now, not yet sent.
#[derive(Debug)]
pub struct Owed {
    /// The frame.
    pub message: ServerMessage,
    then: Then,
}

/// Whether a subscription goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Life {
    /// It does.
    Open,
    /// Its last frame was sent.
    Ended,
}

impl Subscription {
    /// A subscription without credit.
    pub fn new(id: Bytes32, source: Source, slot: OwnedSemaphorePermit) -> Self {
        Self { id, window: Window::default(), source, _slot: slot }
    }

    /// Its id.
    pub const fn id(&self) -> &Bytes32 {
        &self.id
    }

    /// True when it follows this group.
    pub fn follows(&self, group: &GroupId) -> bool {
        matches!(&self.source, Source::Group(it) if it.group() == group)
    }

    /// True while updates that opening it owes are still to be sent.
    pub fn has_follow_ons(&self, cursors: &GroupCursors) -> bool {
        matches!(&self.source, Source::Group(it) if it.has_follow_ons(cursors))
    }

    /// Adds credit.
    pub const fn grant_credit(&mut self, credit: &Credit) {
        self.window.records = self.window.records.saturating_add(credit.records);
        self.window.bytes = self.window.bytes.saturating_add(credit.bytes);
    }

    /// The credit in force, to be put back by [`Self::restore_credit`].
    pub const fn credit(&self) -> Window {
        self.window
    }

    /// Puts a credit back.
    pub const fn restore_credit(&mut self, window: Window) {
        self.window = window;
    }

    /// The next frame, or `None` when nothing is ready or credit does not cover it. Nothing moves before
    /// [`Self::sent`], unless it cannot fail any more: then `outbox` has room for the frame.
    ///
    /// # Errors
    /// When the store fails.
    pub fn owed(&mut self, broker: &Broker, cursors: &GroupCursors, outbox: &Outbox) -> anyhow::Result<Option<Owed>> {
        let owed = match &mut self.source {
            Source::Fast(fast) => fast.owed(&self.id, self.window, broker),
            Source::Replay(replay) => replay.owed(&self.id, self.window),
            Source::Group(group) => group.owed(&self.id, self.window, cursors, outbox),
        };
        Ok(owed?.map(|owed| self.refuse_if_unreadable(owed)))
    }

    /// A reader of plain CIP-39 cannot decode an erased record, and would lose its whole session.
    fn refuse_if_unreadable(&self, owed: Owed) -> Owed {
        let is_erased = matches!(&owed.message, ServerMessage::Delivery(record) if record.payload.order().is_some());
        if !is_erased || erasure::is_marked(&self.id) {
            return owed;
        }
        let cause = "the stream's owner has erased the next record; reading past it needs Remuda 0.8.0 or later";
        Owed { message: Refusal::new(Code::UnsupportedVersion, cause).ending(self.id).unasked(), then: Then::End }
    }

    /// Moves past a frame that is on its way.
    pub fn sent(&mut self, owed: &Owed, cursors: &mut GroupCursors) -> Life {
        match (owed.then, &mut self.source) {
            (Then::Fast(then), Source::Fast(fast)) => fast.sent(then, &mut self.window),
            (Then::Replay(then), Source::Replay(replay)) => replay.sent(then, &mut self.window),
            (Then::Group(then), Source::Group(group)) => group.sent(then, &mut self.window, cursors),
            _ => return Life::Ended,
        }
        Life::Open
    }
}
