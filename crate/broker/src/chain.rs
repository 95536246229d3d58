//! The broker's view of the chain (§4).

use std::sync::Arc;

use remuda_wire::chain::{ProviderRecord, StreamRecord};
use remuda_wire::context::{FinalizedView, SigningContext};
use remuda_wire::{object, Bytes32};

use crate::refusal::Refusal;

object! {
    /// The records of one height.
    pub struct Records {
        stream: StreamRecord,
        key_stream: Option<StreamRecord>,
        provider: ProviderRecord,
        /// The index of the admin key, for a chain that derives such keys. The broker does not read it.
        admin_number: u32,
    }
}

impl Records {
    /// The record of a stream.
    pub fn of(&self, stream_id: &Bytes32) -> Option<&StreamRecord> {
        [Some(&self.stream), self.key_stream.as_ref()].into_iter().flatten().find(|it| it.stream_id == *stream_id)
    }

    /// Changes the stream, and the key stream with it (§4.1).
    pub fn both(&mut self, mut change: impl FnMut(&mut StreamRecord)) {
        change(&mut self.stream);
        self.key_stream.iter_mut().for_each(change);
    }
}

/// Finalized state. The broker calls these methods inside transactions, so they must not wait for the store.
pub trait Chain: Send + Sync {
    /// The context of every signed object.
    fn context(&self) -> &SigningContext;

    /// The latest finalized view that the broker knows.
    fn view(&self) -> FinalizedView;

    /// The records at that view.
    fn records(&self) -> Arc<Records>;

    /// Whether the view is recent enough for decisions (§7).
    ///
    /// # Errors
    /// 3925, 3941, 3942.
    fn check(&self) -> Result<(), Refusal>;
}
