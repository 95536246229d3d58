//! Appends that keep their order across lanes without the outbox (`spec/PIPELINING.md`).

use remuda_session::ApiMisuse;
use remuda_wire::pipelining::Position;
use remuda_wire::request::{AppendRequest, RequestBody};

use super::Engine;
use crate::command::{Asker, CommandId, PendingRequest};
use crate::failure::Failure;
use crate::outbox::Sharing;

/// The latest append of a series that a session has queued.
#[derive(Clone, Copy, Debug)]
pub(super) struct Latest {
    /// The caller's number for it.
    pub number: u64,
    /// The session's number for it.
    pub serial: u64,
    pub session: u64,
}

impl Engine {
    /// As [`Engine::command`], for an append that may be stored only after the previous one of its series.
    /// The caller chooses the numbers in `position`, and runs one series at a time.
    ///
    /// An append with a predecessor is refused with `misuse/queue-full` if the session offers no pipelining.
    /// It is refused with `client/no-session` if its predecessor is not the latest one that this session has queued.
    pub fn append_in_series(&mut self, id: CommandId, append: AppendRequest, position: Position, now_ms: u64) {
        let request = PendingRequest::new(Asker::Command(id), RequestBody::Append(append));
        self.start_command(PendingRequest { position: Some(position), ..request }, now_ms);
    }

    /// The session's serial number of the predecessor, or zero for none.
    pub(super) fn predecessor_in_series(&self, position: Position) -> Result<u64, Failure> {
        if position.after == 0 {
            return Ok(0);
        }
        if self.outbox.sharing < Sharing::Verified {
            return Err(ApiMisuse::QueueFull.into());
        }
        let latest = self.series.filter(|it| it.number == position.after && it.session == self.sessions);
        latest.map(|it| it.serial).ok_or_else(Failure::no_session)
    }
}
