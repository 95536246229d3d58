//! Many streams under one provider key. The registry stands in for the chain: instructions (§5) create and change them.
//!
//! The root store holds the list of streams, and in a data folder the provider's seed. Each stream has a store of its own, and
//! its own block heights. The registry never sees an owner's private keys.

mod activity;
mod backup;
mod certificates;
pub(crate) mod changes;
mod erasure;
mod figures;
mod idle;
mod index;
mod instructions;
mod lifecycle;
mod notes;
pub mod on_demand;
mod operator;
pub(crate) mod restored;
pub(crate) mod root;
mod routes;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

use anyhow::{ensure, Context, Result};
use axum::Router;
use futures_util::future::BoxFuture;
use remuda_broker::clock::Clock;
use remuda_broker::exchange;
use remuda_broker::safeguards::Safeguards;
use remuda_store::{Catalog, Store};
use remuda_wire::preimage::key_stream_id;
use remuda_wire::Bytes32;
use tokio::sync::watch;
use tower_http::cors::CorsLayer;

use self::activity::Activity;
pub use self::activity::Visit;
pub use self::backup::Backups;
pub use self::figures::{Figures, Queue, Totals};
use self::idle::Idle;
pub use self::idle::SPARE_STREAMS;
pub use self::index::{Index, Status};
use self::instructions::Census;
pub use self::operator::Report;
pub use self::routes::{stream_named_by, MAX_INSTRUCTION_BYTES};
use crate::identity::{public_key, Identity};
use crate::stream::{Decorator, Endpoint, Stream};

/// The default limit on streams that are not closed.
pub const MAX_STREAMS: usize = 100_000;

/// The settings of a registry, and the parts that differ between a process and WebAssembly.
pub struct Options {
    /// The public host, port and path prefix.
    pub address: String,
    /// The tokens that the operator's routes accept. Without any, those routes are open.
    pub operator_tokens: Vec<String>,
    /// The limit on streams that are not closed.
    pub max_streams: usize,
    /// How long a stream of a data folder stays open without use. With `None`, every stream is always open.
    pub idle_ms: Option<u64>,
    /// The timeouts of each stream.
    pub streams: exchange::Options,
    /// The pages that may read responses.
    pub cors: CorsLayer,
    /// The storage.
    pub catalog: Arc<dyn Catalog>,
    /// Where backups go.
    pub backups: Option<Box<dyn Backups>>,
    /// Runs background work.
    pub spawn: fn(BoxFuture<'static, ()>),
    /// The WebSocket route of a stream at a path.
    pub sockets: fn(Arc<dyn Endpoint>, &str) -> Router,
    /// Changes how each stream is served.
    pub decorator: Option<Arc<dyn Decorator>>,
    /// The time.
    pub clock: Clock,
}

struct Serving {
    stream: Arc<Stream>,
    routes: Router,
    stop: watch::Sender<bool>,
    activity: Activity,
    /// Its counts from earlier openings by this process.
    earlier: Totals,
    publication: changes::Publication,
}

#[derive(Clone)]
enum Entry {
    Serving(Arc<Serving>),
    /// The stream is not served. `heals` says whether it is opened again without a restart.
    Quarantined {
        cause: String,
        heals: bool,
    },
}

#[derive(Default)]
struct Streams {
    entries: BTreeMap<Bytes32, Entry>,
    /// key stream id -> main stream id
    main_ids: BTreeMap<Bytes32, Bytes32>,
}

impl Streams {
    fn remove(&mut self, id: &Bytes32) -> Option<Entry> {
        self.main_ids.remove(&key_stream_id(id));
        self.entries.remove(id)
    }
}

/// The streams that instructions created.
pub struct Registry {
    options: Options,
    root: Arc<Store>,
    index: Index,
    identity: Arc<Identity>,
    /// Whether other nodes use the storage too.
    is_shared: bool,
    /// The streams that are open or quarantined here.
    streams: RwLock<Streams>,
    idle: Idle,
    pub(crate) safeguards: Arc<Safeguards>,
    /// The stores of other services, by their name in the catalog.
    attached: Mutex<Vec<(&'static str, Arc<Store>)>>,
    /// Locked during a backup or a deletion, and before the other locks.
    copying: Mutex<()>,
    /// Locked during a creation, and before `changing`.
    creating: Mutex<Census>,
    /// By the first byte of a stream's id. Locked during each instruction, and each start or removal of the stream.
    changing: [Mutex<()>; 256],
    /// Locked while heads are published, and after the other locks.
    publishing: Mutex<()>,
    /// Locked while a log of changes is read or extended.
    numbering: Mutex<()>,
    stop: watch::Sender<bool>,
}

impl Registry {
    /// Opens the root of a data folder and its first streams. A stream that cannot be opened is quarantined.
    ///
    /// # Errors
    /// When the root is damaged, lost or imported, or a folder that had an operator token is opened without one.
    pub fn open(options: Options) -> Result<Arc<Self>> {
        let root = root::open_own(&*options.catalog)?;
        if let Err(error) = root::claim_own(&root, !options.operator_tokens.is_empty()) {
            root.close()?;
            return Err(error);
        }
        let identity = Identity::open(&root)?;
        let registry = Self::new(options, root, Arc::new(identity), false)?;
        registry.start_all()?;
        registry.start_sweeping();
        Ok(registry)
    }

    /// Opens the root of storage that several nodes share. Streams are opened by [`Self::load`].
    ///
    /// # Errors
    /// When the storage fails, belongs to another key, or has an unfinished import.
    pub fn join(options: Options, identity: Arc<Identity>) -> Result<Arc<Self>> {
        let root = root::open_shared(&*options.catalog, &identity)?;
        ensure!(root::IMPORT.get(&root)?.is_none(), "An import into the database is unfinished. Run --import again.");
        Self::new(options, root, identity, true)
    }

    fn new(options: Options, root: Store, identity: Arc<Identity>, is_shared: bool) -> Result<Arc<Self>> {
        let root = Arc::new(root);
        let (index, changing) = (Index::open(Arc::clone(&root))?, std::array::from_fn(|_| Mutex::default()));
        let (streams, attached, copying, creating, publishing, numbering, stop) = Default::default();
        let (idle, safeguards) = (Idle::new()?, Arc::new(Safeguards::open(&root, options.clock.clone())?));
        root.write(|transaction| {
            restored::LAST_START.put(transaction, &idle.run);
            anyhow::Ok(())
        })?;
        let registry = Arc::new(Self {
            options,
            root,
            index,
            identity,
            is_shared,
            streams,
            idle,
            safeguards,
            attached,
            copying,
            creating,
            changing,
            publishing,
            numbering,
            stop,
        });
        registry.start_supervision();
        Ok(registry)
    }

    /// The list of all streams.
    pub const fn index(&self) -> &Index {
        &self.index
    }

    /// The root store.
    pub const fn root(&self) -> &Arc<Store> {
        &self.root
    }

    /// Includes another service's store in backups, the health check and [`Self::release`].
    pub fn attach(&self, name: &'static str, store: Arc<Store>) {
        self.attached.lock().unwrap_or_else(PoisonError::into_inner).push((name, store));
    }

    /// Becomes true when the registry closes.
    pub fn stop_signal(&self) -> watch::Receiver<bool> {
        self.stop.subscribe()
    }

    fn attached(&self) -> Vec<(&'static str, Arc<Store>)> {
        self.attached.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The public key that signs every receipt.
    pub fn provider_key(&self) -> Bytes32 {
        public_key(&self.identity.key).0
    }

    /// Makes every open batch durable, and then ends all connections and background work.
    ///
    /// # Errors
    /// The first failure of a store. The other streams are still closed.
    pub async fn close(&self) -> Result<()> {
        self.options.clock.write_here(|| self.idle.freeze());
        let mut closed = Ok(());
        for (id, serving) in self.serving() {
            closed = closed.and(serving.stream.exchange.broker.close().await.with_context(|| format!("stream {id}")));
        }
        if let Err(error) = self.options.clock.write_here(|| self.safeguards.store(&self.root)) {
            tracing::warn!("the time of the stop was not stored: {error:#}");
        }
        self.stop();
        closed
    }

    fn stop(&self) {
        self.idle.freeze();
        self.stop.send_replace(true);
        for (_, serving) in self.serving() {
            serving.stop.send_replace(true);
        }
    }

    /// Releases the storage. Without [`Self::close`] before it, provisional records are lost as in a crash.
    ///
    /// # Errors
    /// The first failure of a store. The others are still released.
    pub fn release(&self) -> Result<()> {
        self.stop();
        let released: Vec<_> =
            self.serving().iter().map(|(_, serving)| serving.stream.exchange.env.store.close()).collect();
        let attached = self.attached().into_iter().map(|(_, store)| store.close());
        Ok(released.into_iter().chain(attached).fold(self.root.close(), Result::and)?)
    }

    fn entries(&self) -> Vec<(Bytes32, Entry)> {
        let streams = self.streams.read().unwrap_or_else(PoisonError::into_inner);
        streams.entries.iter().map(|(id, entry)| (*id, entry.clone())).collect()
    }

    fn serving(&self) -> Vec<(Bytes32, Arc<Serving>)> {
        let serving = |(id, entry)| match entry {
            Entry::Serving(serving) => Some((id, serving)),
            Entry::Quarantined { .. } => None,
        };
        self.entries().into_iter().filter_map(serving).collect()
    }

    /// The stream with this id, or whose key stream has it.
    fn find(&self, id: &Bytes32) -> Option<Entry> {
        let streams = self.streams.read().unwrap_or_else(PoisonError::into_inner);
        streams.entries.get(streams.main_ids.get(id).unwrap_or(id)).cloned()
    }

    fn lock(&self, id: &Bytes32) -> MutexGuard<'_, ()> {
        self.changing[usize::from(id.0[0])].lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn address_of(&self, id: &Bytes32) -> String {
        format!("{}/streams/{id}", self.options.address)
    }
}
