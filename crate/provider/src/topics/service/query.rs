//! Ordered pages and heads.

use prost::Message;
use remuda_streaming::bound::{MAX_MESSAGE_BYTES, MAX_NEWEST_ENVELOPE_TOPICS, MAX_NEWEST_TOPICS, MAX_QUERY_TOPICS};
use remuda_streaming::proto::query_newest_response::Result as Newest;
use remuda_streaming::proto::query_response::Continuation;
use remuda_streaming::proto::{self, QueryNewestRequest, QueryNewestResponse, QueryRequest, QueryResponse};
use remuda_streaming::Topic;
use tonic::Status;

use super::{judge_topics, Service};
use crate::topics::log::{wire_topic, Budget, Log};

/// Rows of a page whose request names no limit.
const DEFAULT_LIMIT: usize = 100;
/// Rows of any page.
const MAX_LIMIT: usize = 1_000;
/// Bytes of rows on one page.
const PAGE_BYTES: usize = 4 << 20;
/// Bytes of the newest rows in one response: the limit of a message, less its framing.
const NEWEST_BYTES: usize = MAX_MESSAGE_BYTES - (64 << 10);

impl Service {
    /// One page of the envelopes after each cursor.
    ///
    /// # Errors
    /// INVALID_ARGUMENT for a malformed request.
    pub async fn query(&self, request: QueryRequest) -> Result<QueryResponse, Status> {
        let topics = judge_topics(&request.queries, MAX_QUERY_TOPICS)?;
        let mut budget = match usize::try_from(request.limit).unwrap_or(usize::MAX) {
            0 => Budget { rows: DEFAULT_LIMIT, bytes: PAGE_BYTES },
            limit if limit > MAX_LIMIT => return Err(Status::invalid_argument("a limit above 1,000")),
            limit => Budget { rows: limit, bytes: PAGE_BYTES },
        };
        self.blocking(move |log| {
            let (mut envelopes, mut has_more) = (Vec::new(), false);
            for (topic, cursor) in topics {
                let (rows, is_cut) = log.read(&topic, cursor, &mut budget)?;
                envelopes.extend(rows);
                if is_cut {
                    has_more = true;
                    break;
                }
            }
            Ok(QueryResponse { envelopes, continuation: Some(Continuation { has_more }) })
        })
        .await
    }

    /// The newest envelope of each topic that has one. Metadata alone needs no storage call.
    ///
    /// # Errors
    /// INVALID_ARGUMENT for a malformed request. OUT_OF_RANGE if the envelopes exceed the limit of a message.
    pub async fn query_newest(&self, request: QueryNewestRequest) -> Result<QueryNewestResponse, Status> {
        let max = if request.include_full_envelope { MAX_NEWEST_ENVELOPE_TOPICS } else { MAX_NEWEST_TOPICS };
        let query = |topic| proto::TopicQuery { topic: Some(topic), cursor: None };
        let topics = judge_topics(&request.topics.into_iter().map(query).collect::<Vec<_>>(), max)?;
        let topics = topics.into_iter().map(|(topic, _)| topic);
        if request.include_full_envelope {
            let results = self.blocking(move |log| newest_envelopes(log, topics)).await?;
            let too_large = || Status::out_of_range("the envelopes are larger than 25 MiB; ask for fewer topics");
            return Ok(QueryNewestResponse { results: results.ok_or_else(too_large)? });
        }
        self.require_running()?;
        let head = |topic| {
            let meta = self.log.heads.meta(&topic)?;
            Some(Newest { topic: Some(wire_topic(&topic)), meta: Some(meta), envelope: None })
        };
        Ok(QueryNewestResponse { results: topics.filter_map(head).collect() })
    }
}

/// Returns `None` as soon as they exceed [`NEWEST_BYTES`].
fn newest_envelopes(log: &Log, topics: impl Iterator<Item = Topic>) -> anyhow::Result<Option<Vec<Newest>>> {
    let (mut results, mut bytes) = (Vec::new(), 0);
    for topic in topics {
        let Some(row) = log.newest(&topic)? else { continue };
        bytes += row.encoded_len();
        if bytes > NEWEST_BYTES {
            return Ok(None);
        }
        results.push(Newest { topic: Some(wire_topic(&topic)), meta: row.meta, envelope: row.envelope });
    }
    Ok(Some(results))
}
