//! The promise behind pipelined appends (`spec/PIPELINING.md`): an append is accepted only after the one that it names.

use std::collections::VecDeque;

use remuda_wire::pipelining::Position;

use crate::refusal::{Code, Refusal};

/// How many accepted appends a session remembers. A client has at most 128 requests in flight.
const REMEMBERED: usize = 256;

/// The serial numbers of a session's latest accepted appends. A refusal leaves no trace, so it breaks the chain wherever it arises.
#[derive(Debug, Default)]
pub struct Pipeline(VecDeque<u64>);

impl Pipeline {
    pub(crate) fn check(&self, position: Position) -> Result<(), Refusal> {
        if position.after == 0 || self.0.iter().rev().any(|serial| *serial == position.after) {
            return Ok(());
        }
        Err(Refusal::new(Code::Backpressure, "the append that this one follows was not accepted"))
    }

    pub(crate) fn accepted(&mut self, position: Position) {
        if self.0.len() == REMEMBERED {
            self.0.pop_front();
        }
        self.0.push_back(position.serial);
    }
}
