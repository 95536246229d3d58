//! How far topics have come, and syncing them to the backend's heads.

use std::fmt;
use std::pin::pin;
use std::rc::Rc;

use futures_channel::oneshot;
use futures_util::future::{select, Either};
use remuda_session::ApiMisuse;
use remuda_topics::position::consumer::delivered;
use remuda_topics::position::interest::interests;
use remuda_topics::position::processing::{progress, rejections};
use remuda_topics::receiver::SyncOutcome;
use remuda_web::topics::{TopicsCommand, TopicsDriver};
use remuda_wire::Remedy;

use super::{CatchUp, Cause, Delivered, Processed, Received, RejectionReason, SequenceId, Topic, Topics, Unfinished};
use crate::Failure;

/// The stored positions of one topic. Each moves in its own transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Positions {
    /// Every envelope up to here is stored or processed.
    pub received: Received,
    /// Every envelope up to here is applied or rejected. `None` for welcomes, which have no order.
    pub processed: Option<Processed>,
    /// [`Topics::messages`] has acknowledged every message up to this local number.
    pub delivered: Delivered,
}

/// Why [`Topics::sync`] did not finish. Its progress stays stored.
#[derive(Clone, Debug)]
pub enum SyncError {
    /// These topics did not reach their heads. It converts to `sync/blocked` or `sync/incomplete`.
    Unfinished(Vec<Unfinished>),
    /// The storage failed, or the topics closed.
    Failed(Failure),
}

impl From<SyncError> for Failure {
    fn from(error: SyncError) -> Self {
        let unfinished = match error {
            SyncError::Unfinished(unfinished) => unfinished,
            SyncError::Failed(failure) => return failure,
        };
        let (code, remedy, fix) = if unfinished.iter().all(|topic| matches!(topic.cause, Cause::Blocked(_))) {
            ("sync/blocked", Remedy::Surface, "Remove the processor's block, then call `sync` again.")
        } else {
            ("sync/incomplete", Remedy::Retry, "Check the connection, then call `sync` again.")
        };
        let meaning = format!("{} of the topics did not catch up. {fix}", unfinished.len());
        Self { code: code.into(), remedy, rule: "STR-043".into(), meaning }
    }
}

impl fmt::Display for SyncError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Failure::from(self.clone()).fmt(f)
    }
}

impl std::error::Error for SyncError {}

/// Makes the engine notice a sync whose future was dropped.
struct WakeOnDrop<'a>(&'a Topics);

impl Drop for WakeOnDrop<'_> {
    fn drop(&mut self) {
        self.0.wake();
    }
}

impl Topics {
    /// The three stored positions of a topic.
    pub async fn positions(&self, topic: Topic) -> Result<Positions, Failure> {
        // Read first, so that it is never ahead of the other two.
        let delivered = delivered(&self.shared.store, &topic).await?;
        let progress = progress(&self.shared.store, &topic).await?;
        Ok(Positions { received: progress.received, processed: progress.processed, delivered })
    }

    /// Every followed topic, with its target and whatever blocks it. Without a connection there are no targets.
    pub async fn catch_up(&self) -> Result<CatchUp, Failure> {
        if self.shared.is_running.get() {
            let (answer, answered) = oneshot::channel();
            self.command(TopicsCommand::CatchUp(answer));
            if let Ok(catch_up) = answered.await {
                return Ok(catch_up);
            }
        }
        Ok(CatchUp::durable(interests(&self.shared.store).await?))
    }

    /// The envelopes of a topic that were rejected for good.
    pub async fn rejections(&self, topic: Topic) -> Result<Vec<(SequenceId, RejectionReason)>, Failure> {
        Ok(rejections(&self.shared.store, &topic).await?)
    }

    /// Processes topics through the heads that the backend has now. The defaults are all followed topics and one minute.
    /// Dropping the future stops its queries.
    pub async fn sync(&self, topics: Option<&[Topic]>, timeout_ms: Option<u64>) -> Result<(), SyncError> {
        match select(pin!(self.ended()), pin!(self.run_sync(topics, timeout_ms))).await {
            Either::Left((failure, _)) | Either::Right((Err(failure), _)) => Err(SyncError::Failed(failure)),
            Either::Right((Ok(SyncOutcome::Incomplete(unfinished)), _)) => Err(SyncError::Unfinished(unfinished)),
            Either::Right((Ok(SyncOutcome::Complete), _)) => Ok(()),
        }
    }

    async fn run_sync(&self, topics: Option<&[Topic]>, timeout_ms: Option<u64>) -> Result<SyncOutcome, Failure> {
        let shared = &self.shared;
        let topics = match topics {
            Some(topics) => topics.to_vec(),
            None => interests(&shared.store).await?.into_iter().map(|(topic, _)| topic).collect(),
        };
        let (ended, outcome) = oneshot::channel();
        let command = TopicsCommand::Sync { topics, timeout_ms, ended };
        if shared.is_running.get() {
            let _wake = WakeOnDrop(self);
            self.command(command);
            return outcome.await.map_err(|_| ApiMisuse::NotStarted.into());
        }
        // Another tab has the streams. Unary requests and the shared database are enough for a sync.
        let driver =
            TopicsDriver::for_syncs(Rc::clone(&shared.store), Rc::clone(&shared.processor), Rc::clone(&shared.backend));
        driver.commands().send(command);
        self.observe_dependencies(driver).run_until(outcome, |event| self.observe(event)).await
    }
}
