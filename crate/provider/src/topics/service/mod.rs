//! The methods of `xmtp.backend.v1`, for a caller who is already admitted. A storage failure is UNAVAILABLE.

mod query;
mod subscribe;

use std::collections::HashSet;
use std::sync::Arc;

use remuda_streaming::proto::publish_error::Reason;
use remuda_streaming::proto::{self, ClientEnvelope, PublishRequest, PublishResponse};
use remuda_streaming::{SequenceId, Topic};
use tokio::sync::watch;
use tonic::Status;

pub use self::subscribe::Responses;
use super::entry::Entry;
use super::log::{Log, Refusal};
use super::status;

/// How long a client waits before it publishes to a full store again.
const FULL_RETRY_MS: u64 = 30_000;

/// The methods on one log.
#[derive(Clone, Debug)]
pub struct Service {
    log: Arc<Log>,
    keepalive_ms: u32,
    stop: watch::Receiver<bool>,
}

impl Service {
    /// Subscriptions send a keepalive after `keepalive_ms` of silence, and end when `stop` becomes true.
    pub fn new(log: Log, keepalive_ms: u32, stop: watch::Receiver<bool>) -> Self {
        Self { log: Arc::new(log), keepalive_ms, stop }
    }

    /// Its log.
    pub const fn log(&self) -> &Arc<Log> {
        &self.log
    }

    /// Stores all envelopes or none. `check` makes the entry of each.
    ///
    /// # Errors
    /// INVALID_ARGUMENT with a `PublishError` for the first refused envelope. RESOURCE_EXHAUSTED when the store is full.
    pub async fn publish(
        &self,
        request: PublishRequest,
        check: impl Fn(ClientEnvelope) -> Result<Entry, Reason> + Send + 'static,
    ) -> Result<PublishResponse, Status> {
        let publish = move |log: &Log| {
            let check = |(index, envelope)| check(envelope).map_err(|reason| status::invalid_envelope(index, reason));
            let entries: Vec<_> = request.envelopes.into_iter().enumerate().map(check).collect::<Result<_, _>>()?;
            log.append(&entries).map_err(|refusal| match refusal {
                Refusal::Unsigned(index) => status::invalid_envelope(index, Reason::InvalidSignature),
                Refusal::Full => {
                    let message =
                        "this user's share of the storage is full; the operator must raise --topics-max-bytes or lower the retention";
                    status::exhausted("STORAGE_FULL", message.into(), FULL_RETRY_MS)
                }
                Refusal::Storage(error) => status::storage_failed(&error),
            })
        };
        Ok(PublishResponse { envelope_metas: self.blocking(move |log| Ok(publish(log))).await?? })
    }

    /// A stopped node must not answer from its cache, because another node may own the store by now.
    fn require_running(&self) -> Result<(), Status> {
        if *self.stop.borrow() || self.stop.has_changed().is_err() {
            return Err(status::stopping());
        }
        Ok(())
    }

    /// Runs storage calls off the async threads. They finish even if the caller has gone.
    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Log) -> anyhow::Result<T> + Send + 'static,
    ) -> Result<T, Status> {
        self.require_running()?;
        let log = Arc::clone(&self.log);
        self.log.clock.write(move || work(&log)).await.map_err(|error| status::storage_failed(&error))
    }
}

/// Judges the topics of a request: as many as allowed, each once, each with a cursor in range.
fn judge_topics(queries: &[proto::TopicQuery], max: usize) -> Result<Vec<(Topic, u64)>, Status> {
    if queries.is_empty() || queries.len() > max {
        return Err(Status::invalid_argument(format!("1 to {max} topics, not {}", queries.len())));
    }
    let mut seen = HashSet::new();
    let judge = |query: &proto::TopicQuery| {
        let bytes = query.topic.as_ref().map(|topic| topic.topic.as_ref()).unwrap_or_default();
        let topic = Topic::from_bytes(bytes).map_err(|_| Status::invalid_argument("not a topic"))?;
        let cursor = query.cursor.unwrap_or_default().sequence_id;
        if cursor > SequenceId::MAX.get() {
            return Err(Status::invalid_argument("a cursor above i64::MAX"));
        }
        if !seen.insert(topic) {
            return Err(Status::invalid_argument("a topic is there twice"));
        }
        Ok((topic, cursor))
    };
    queries.iter().map(judge).collect()
}
