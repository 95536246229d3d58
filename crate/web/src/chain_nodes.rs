//! Broker states over HTTP (`RESOLUTIONS.md` §4), from one node or agreed on by several.

use std::rc::Rc;

use futures_util::stream::FuturesUnordered;
use futures_util::StreamExt;
use remuda_client::{ChainAnswer, ChainConclusion, ChainQuorum, ChainReadError, TimeReading};
use remuda_session::Transport;
use remuda_wire::context::FinalizedView;
use remuda_wire::Bytes32;

use crate::clock::now_ms;
use crate::dial::{Endpoint, PlainLoopback};
use crate::driver::transport_error;
use crate::fetch::{self, ExchangeLimits, HttpFault};
use crate::Callback;

/// Reads the canonical `BrokerStateV1` of a stream, at the given view or else the latest.
pub type ChainReader = Callback<(Bytes32, Option<FinalizedView>), ChainAnswer>;

/// A broker state is a few kilobytes.
const LIMITS: ExchangeLimits = ExchangeLimits { max_body_bytes: 256 * 1024, timeout_ms: 20_000 };

/// The nodes that are asked, and how many of them must agree.
#[derive(Clone, Debug)]
pub struct ChainNodes {
    nodes: Rc<[String]>,
    quorum: ChainQuorum,
    reader: Option<ChainReader>,
}

impl ChainNodes {
    /// Nodes by their base URL. Without a `quorum` more than half of them must agree.
    ///
    /// `None` without a node, and for a quorum that is not more than half of them or is more than all.
    pub fn new(nodes: Vec<String>, quorum: Option<usize>) -> Option<Self> {
        let quorum = match quorum {
            Some(needed) => ChainQuorum::new(needed, nodes.len())?,
            None => ChainQuorum::majority(nodes.len()),
        };
        (!nodes.is_empty()).then(|| Self { nodes: nodes.into(), quorum, reader: None })
    }

    /// Reads through the application's own function instead of HTTP.
    pub fn custom(reader: ChainReader) -> Self {
        Self { nodes: Rc::default(), quorum: ChainQuorum::majority(1), reader: Some(reader) }
    }

    /// The base URLs. There are none with a custom reader.
    pub(crate) fn urls(&self) -> Rc<[String]> {
        Rc::clone(&self.nodes)
    }

    /// Reads the latest view of a stream, or the one given.
    ///
    /// # Errors
    /// [`ChainReadError`].
    pub async fn read(&self, stream_id: Bytes32, view: Option<&FinalizedView>, plain: PlainLoopback) -> ChainAnswer {
        if let Some(reader) = &self.reader {
            return reader.call((stream_id, view.copied())).await;
        }
        match self.ask(stream_id, view, plain).await {
            ChainConclusion::Settled(answer) => answer,
            ChainConclusion::Pin(common) => match self.ask(stream_id, Some(&common), plain).await {
                ChainConclusion::Settled(answer) => answer,
                ChainConclusion::Pin(_) => Err(ChainReadError::Disagreement),
            },
        }
    }

    /// As [`Self::read`], with the time that the node stated. Several nodes state none, because one must not decide for all.
    pub(crate) async fn read_timed(
        &self,
        stream_id: Bytes32,
        view: Option<&FinalizedView>,
        plain: PlainLoopback,
    ) -> (ChainAnswer, Option<TimeReading>) {
        let [node] = &*self.nodes else { return (self.read(stream_id, view, plain).await, None) };
        let asked_at_ms = now_ms();
        let (answer, time_ms) = get(node, stream_id, view, plain).await;
        // A cache may serve a pinned view with an old time.
        (answer, time_ms.filter(|_| view.is_none()).map(|provider_ms| TimeReading { provider_ms, asked_at_ms }))
    }

    /// Asks every node, and no longer than until enough have given the same answer.
    async fn ask(&self, stream_id: Bytes32, view: Option<&FinalizedView>, plain: PlainLoopback) -> ChainConclusion {
        let asked = self.nodes.iter().map(|node| get(node, stream_id, view, plain));
        let mut asked: FuturesUnordered<_> = asked.collect();
        let mut answers = Vec::new();
        while let Some((answer, _)) = asked.next().await {
            answers.push(answer);
            if let Some(agreed) = self.quorum.agreed(&answers) {
                return ChainConclusion::Settled(agreed.clone());
            }
        }
        self.quorum.conclude(view, &answers)
    }
}

async fn get(
    node: &str,
    stream_id: Bytes32,
    view: Option<&FinalizedView>,
    plain: PlainLoopback,
) -> (ChainAnswer, Option<u64>) {
    let node = node.trim_end_matches('/');
    let pin = view.map_or_else(String::new, |view| format!("&block={}", view.block_hash));
    let uri = format!("{node}/cbqs/broker-state?stream={stream_id}{pin}");
    let answer = match Endpoint::admit(&uri, Transport::LongPoll, plain) {
        Ok(endpoint) => fetch::get_timed(&endpoint, LIMITS).await,
        Err(refused) => Err(HttpFault::Other(refused.to_string())),
    };
    let time_ms = answer.as_ref().ok().and_then(|(_, time_ms)| *time_ms);
    let answer = answer.and_then(|(body, _)| fetch::binary(body)).map_err(|fault| match fault {
        HttpFault::Http { status: 410 } if view.is_some() => ChainReadError::Gone,
        HttpFault::Http { status: 404 } if view.is_some() => ChainReadError::NotFound,
        fault => ChainReadError::Transport(transport_error(&fault)),
    });
    (answer, time_ms)
}
