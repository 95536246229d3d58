//! Sends. Each is stored first, then published until its outcome is known.

use remuda_topics::position::outbox::{cancel, outbox};
use remuda_topics::position::recent::Recent;
use remuda_topics::position::sending::{dismiss, enqueue, outcome, SendOutcome, SendRefused};
use remuda_web::clock::now_ms;

use super::{Topic, Topics, Unsent};
use crate::Failure;

const CONFIRMATION_TIMEOUT_MS: u64 = 60_000;

impl Topics {
    /// Stores a message, and returns its number in its group. It is prepared and published in order, also after a reload.
    /// A send to a group that is not joined waits for the join.
    pub async fn send(&self, group: Topic, content: &[u8]) -> Result<u64, Failure> {
        self.check_open()?;
        let number = self.write(async || enqueue(&Recent(&self.shared.store), &group, content).await).await?;
        self.wake();
        Ok(number)
    }

    /// Waits until a send has come back in order and was applied.
    ///
    /// # Errors
    /// `send/backend-refused`, `send/processor-refused`, `send/cancelled`, or `misuse/argument` for an unknown number.
    /// After one minute, `send/unconfirmed` or `send/published-unconfirmed` ends the wait, but not the send.
    pub async fn confirmed(&self, group: Topic, number: u64) -> Result<(), Failure> {
        let deadline_ms = now_ms() + CONFIRMATION_TIMEOUT_MS;
        self.wait_for(async || {
            let is_confirmed = self.is_confirmed(group, number, now_ms() >= deadline_ms).await?;
            Ok(is_confirmed.then_some(()))
        })
        .await
    }

    /// One check of [`Self::confirmed`]. With `is_final`, an open send is an error.
    #[doc(hidden)]
    pub async fn is_confirmed(&self, group: Topic, number: u64, is_final: bool) -> Result<bool, Failure> {
        // A commit waits for all earlier reads, so a read for each waiting send would starve the engine.
        let _turn = self.shared.confirmations.take().await;
        let store = &self.shared.store;
        // A running engine reads the disk at each poll, so the recent rows show other tabs' writes too (STR-078).
        if self.shared.is_running.get() && !is_final {
            match outcome(&Recent(store), &group, number).await? {
                SendOutcome::Confirmed => return Ok(true),
                SendOutcome::Open(_) => return Ok(false),
                SendOutcome::Unknown | SendOutcome::Refused(_) => {}
            }
        }
        match outcome(store, &group, number).await? {
            SendOutcome::Confirmed => Ok(true),
            SendOutcome::Unknown => Err(Failure::argument(&format!(
                "This group has no send with `number` {number}. Pass the result of its `send`."
            ))),
            SendOutcome::Refused(refusal) => Err(refusal.into()),
            SendOutcome::Open(_) if !is_final => Ok(false),
            SendOutcome::Open(Some(_)) => Err(SendRefused::PublishedUnconfirmed.into()),
            SendOutcome::Open(None) => Err(SendRefused::Unconfirmed.into()),
        }
    }

    /// The unconfirmed sends of a group, in order. A refused send stays here until it is dismissed.
    pub async fn outbox(&self, group: Topic) -> Result<Vec<Unsent>, Failure> {
        Ok(outbox(&self.shared.store, &group).await?)
    }

    /// Cancels a send that is not prepared yet. Returns false for any other, because the backend may have it.
    pub async fn cancel(&self, group: Topic, number: u64) -> Result<bool, Failure> {
        let is_cancelled = self.write(async || cancel(&self.shared.store, &group, number).await).await?;
        self.wake();
        Ok(is_cancelled)
    }

    /// Deletes the content of a refused send.
    pub async fn dismiss(&self, group: Topic, number: u64) -> Result<(), Failure> {
        Ok(self.write(async || dismiss(&self.shared.store, &group, number).await).await?)
    }
}
