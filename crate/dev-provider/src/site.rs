//! Everything of a provider but its listener: what the routes share, and what happens by itself.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use crate::broker::Broker;
use crate::chain::{stream_config, Chain, Genesis};
use crate::exchange::Exchange;
use crate::fault::Faults;
use crate::groups::Groups;
use crate::key_stream::KeyStream;
use crate::keys::DevKeys;
use crate::lane_book::LaneBook;
use crate::lanes::{demo_lanes, DemoLane};
use crate::lie::{Liar, Lie};
use crate::log::{Log, LogOf};
use crate::session::Sessions;
use crate::settings::Settings;
use crate::signal::Signal;
use crate::store::Store;
use crate::time::Clock;
use crate::writer;

/// A provider without a listener.
#[derive(Debug)]
pub struct Site {
    /// Sessions and the broker behind them.
    pub exchange: Exchange,
    /// The demo lanes, by name.
    pub lanes: Vec<DemoLane>,
    /// Host and port that it is reached at.
    pub address: String,
    /// How many bytes of blobs the application's service keeps.
    pub blob_bytes: u64,
}

impl Site {
    /// Begins the next epoch of `store`. `address` is where it is reached; `closing` becomes true when it ends.
    ///
    /// # Errors
    /// When the store fails.
    pub fn open(
        settings: &Settings,
        store: Arc<Store>,
        clock: Clock,
        address: &str,
        closing: watch::Receiver<bool>,
    ) -> anyhow::Result<Self> {
        Self::with_keys(settings, Arc::new(DevKeys::open(&store)?), store, clock, address, closing)
    }

    /// As [`Self::open`], with keys that are stored elsewhere.
    pub(crate) fn with_keys(
        settings: &Settings,
        keys: Arc<DevKeys>,
        store: Arc<Store>,
        clock: Clock,
        address: &str,
        closing: watch::Receiver<bool>,
    ) -> anyhow::Result<Self> {
        let class = settings.class.delivery();
        let mut config = stream_config(class, settings.batch_ms, settings.batch_records);
        config.retention_ms = settings.retention_ms.unwrap_or(config.retention_ms);
        config.retained_bytes_limit = settings.retained_bytes.unwrap_or(config.retained_bytes_limit);
        config.max_lanes = settings.max_lanes.unwrap_or(config.max_lanes);
        let genesis = Genesis { config, class, encrypted: settings.encrypted };
        // A chain record can only hold an https endpoint; what is dialled in development is the same address without TLS.
        let chain = Chain::open(Arc::clone(&store), &keys, &format!("https://{address}/cbqs"), &genesis, clock)?;
        let (chain, signal) = (Arc::new(chain), Signal::default());
        let stream_id = chain.stream_id();
        let lanes = demo_lanes(&stream_id, settings.lanes);
        let book = LaneBook::open(Arc::clone(&store), &stream_id, lanes.iter().map(|lane| lane.id))?;
        let log = |of, stream_id| {
            let (store, chain, keys) = (Arc::clone(&store), Arc::clone(&chain), Arc::clone(&keys));
            Log::open(of, stream_id, store, chain, keys, signal.clone()).map(Arc::new)
        };
        let key_stream = chain.records().key_stream.as_ref().map(|stream| stream.stream_id);
        let main = log(LogOf::Main, stream_id)?;
        let key_stream = match key_stream {
            Some(id) => Some(Arc::new(KeyStream::open(log(LogOf::Key, id)?, stream_id)?)),
            None => None,
        };
        let decoys = settings.lies.contains(&Lie::InjectRecord);
        let broker = Broker::open(store, chain, keys, signal.clone(), decoys)?;
        let exchange = Exchange {
            broker,
            liar: Liar::new(settings.lies.clone(), settings.lie_after),
            append_window: std::sync::Mutex::default(),
            faults: Faults::default(),
            sessions: Sessions::default(),
            groups: Arc::new(Groups::open(Arc::clone(&main))?),
            log: main,
            key_stream,
            lanes: book,
            lane_changes: tokio::sync::Mutex::default(),
            signal,
            poll: Duration::from_millis(settings.poll_ms),
            session_ms: settings.session_ms,
            slow_consumer: Duration::from_millis(settings.slow_consumer_ms),
            closing,
        };
        Ok(Self { exchange, lanes, address: address.to_owned(), blob_bytes: settings.blob_bytes })
    }

    /// What happens by itself until the provider closes: batches become durable, blocks are finalized, records grow too old,
    /// and the writer writes. It ends when whoever runs it drops it.
    ///
    /// # Errors
    /// When there is no randomness for the writer.
    pub async fn run(self: Arc<Self>, block_ms: u64, writer: u32) -> anyhow::Result<()> {
        let broker = Arc::clone(&self.exchange.broker);
        let clock = broker.chain.clock().clone();
        let writing = writer::run(Arc::clone(&self), writer);
        let ((), (), (), written) =
            futures_util::join!(broker.run(), self.advance(block_ms, &clock), self.collect(&clock), writing);
        written
    }

    async fn advance(&self, block_ms: u64, clock: &Clock) {
        if block_ms == 0 {
            return;
        }
        loop {
            clock.sleep(Duration::from_millis(block_ms)).await;
            let chain = Arc::clone(&self.exchange.broker.chain);
            if let Err(error) = clock.write(move || chain.advance()).await {
                tracing::error!(%error, "the chain stands still");
            }
        }
    }

    /// Prunes ten times in the retention of the stream, at most each tenth of a second.
    async fn collect(self: &Arc<Self>, clock: &Clock) {
        loop {
            let retention_ms = self.exchange.broker.chain.records().stream.config.retention_ms;
            clock.sleep(Duration::from_millis((retention_ms / 10).clamp(100, 60_000))).await;
            let collecting = Arc::clone(self);
            if let Err(error) = clock.write(move || collecting.exchange.collect(None)).await {
                tracing::error!(%error, "nothing is pruned");
            }
        }
    }
}
