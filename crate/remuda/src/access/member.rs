//! The state that `connect` adds to a connection.

use std::cell::Cell;
use std::rc::Rc;

use remuda_client::Append;
use remuda_position::outbox::hold::Hold;
use remuda_position::outbox::writes::NewEntry;
use remuda_position::outbox::AppendOrder;

use super::Source;
use crate::authors::Authors;
use crate::turns::Turns;
use crate::{Client, Failure};

pub struct Member {
    pub source: Rc<Source>,
    pub authors: Option<Authors>,
    /// Whether this device has used a stream that the current one replaced.
    pub has_formers: bool,
    /// Whether moved appends may still be held. New appends then wait behind those of their lane.
    pub is_settling: Cell<bool>,
    /// An append's turn ends when it has stored its lane's name.
    appends: Turns,
}

impl Member {
    pub fn new(source: Rc<Source>, authors: Option<Authors>, has_formers: bool) -> Self {
        Self { source, authors, has_formers, is_settling: Cell::new(true), appends: Turns::default() }
    }

    /// Stores the lane's name before the append. Concurrent calls keep their order.
    pub async fn enqueue(&self, client: &Client, append: Append, order: AppendOrder) -> Result<u64, Failure> {
        let own_turn = self.appends.take().await;
        self.source.save_lanes(client).await?;
        drop(own_turn);
        let mut entry = NewEntry::new(client.seal_for_outbox(append, false)?, order);
        entry.hold = self.is_settling.get().then_some(Hold::Behind);
        Ok(client.add_to_outbox(entry).await?.number)
    }
}
