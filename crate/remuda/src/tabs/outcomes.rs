//! Finds in the stored outbox the outcomes that a leader stored, and did not live to report.

use std::rc::Rc;

use remuda_position::outbox::HEAD;
use remuda_position::StoreError;
use remuda_web::network::Pause;
use remuda_wire::Remedy;

use super::Tab;
use crate::connection::news::{outcome_of, News};
use crate::Failure;

impl Tab {
    /// Settles the tickets whose entries have ended.
    pub(super) async fn settle_stored(self: Rc<Self>) {
        let mut failures = 0;
        while let Err(error) = self.read_outcomes().await {
            if error != StoreError::Aborted {
                return self.end(error.into());
            }
            self.progress.borrow_mut().apply(News::Failure(error.into()));
            Pause::after(failures).wait().await;
            failures += 1;
        }
    }

    async fn read_outcomes(&self) -> Result<(), StoreError> {
        if self.progress.borrow().tickets.is_empty() {
            return Ok(());
        }
        let mut missing = self.progress.borrow().stored.clone();
        let (outbox, rows) = (self.client.outbox()?, self.client.store.outboxes(false)?);
        let listed = outbox.list(&rows, HEAD, usize::MAX).await?;
        // A successor's outbox has the missing entries, and this connection will end with `client/stream-changed`.
        if outbox.has_successor(&rows).await? {
            missing.clear();
        }
        let mut progress = self.progress.borrow_mut();
        for (_, entry) in listed {
            let message_id = entry.request.client_message_id;
            missing.remove(&message_id);
            if let Some(outcome) = outcome_of(&entry.state) {
                progress.apply(News::Settled(message_id, outcome));
            }
        }
        missing.into_iter().for_each(|message_id| progress.apply(News::Settled(message_id, Err(forgotten()))));
        Ok(())
    }
}

/// An outbox keeps only its latest durable entries, and another tab may have dismissed a failed one.
fn forgotten() -> Failure {
    let meaning = "The append has ended in another tab, and its outcome is no longer stored. Check whether it arrived.";
    Failure::new("client/outcome-forgotten", Remedy::Surface, meaning)
}
