//! The outcome of an append.

use futures_channel::oneshot;
use remuda_position::outbox::DurableAppend;

use super::Remuda;
use crate::{closed, Failure};

/// A record in the outbox.
pub struct Ticket {
    pub(super) remuda: Remuda,
    pub(super) outcome: oneshot::Receiver<Result<DurableAppend, Failure>>,
}

impl Ticket {
    /// Waits for the provider's signed proof that the record is durable.
    ///
    /// # Errors
    /// The provider's refusal, or the failure that ended the client.
    /// After `client/stream-changed`, `client/grant-not-renewed` or `store/fenced`, a record in durable storage stays queued.
    /// The next connection sends it, so do not append it again.
    pub async fn durable(self) -> Result<DurableAppend, Failure> {
        let failure = match self.outcome.await {
            Ok(Ok(durable)) => return Ok(durable),
            Ok(Err(failure)) => failure,
            Err(oneshot::Canceled) => self.remuda.ended().unwrap_or_else(closed),
        };
        Err(self.remuda.explain(failure).await)
    }
}
