//! Many streams under one provider key. The registry stands in for the chain: instructions (§5) create and change them.
//!
//! The root store holds the provider's seed and the list of streams. Each stream has a store of its own, and its own block
//! heights. The registry never sees an owner's private keys.

mod backup;
mod instructions;
mod lifecycle;
mod operator;
mod routes;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use anyhow::{bail, ensure, Context, Result};
use axum::Router;
use futures_util::future::BoxFuture;
use remuda_broker::clock::Clock;
use remuda_broker::exchange;
use remuda_broker::table::{Cell, Raw};
use remuda_store::{Catalog, Read, Store};
use remuda_wire::{Bytes32, Canonical};
use tokio::sync::watch;
use tower_http::cors::CorsLayer;

pub use self::backup::Backups;
pub use self::operator::Report;
use crate::identity::{public_key, Identity, SEED};
use crate::stream::{Endpoint, Stream};

/// The concatenated ids of all main streams.
const STREAMS: Cell<Raw> = Cell::new("streams");
/// The same of deleted streams. Creating one again would fork its signed history.
const DELETED: Cell<Raw> = Cell::new("deleted-streams");
/// Set in the root of a provider that has an operator token.
const HOSTED: Cell<bool> = Cell::new("hosted");
/// The default limit on streams that are not closed.
pub const MAX_STREAMS: usize = 256;

/// The settings of a registry, and the parts that differ between a process and WebAssembly.
pub struct Options {
    /// The public host, port and path prefix.
    pub address: String,
    /// The tokens that the operator's routes accept. Without any, those routes are open.
    pub operator_tokens: Vec<String>,
    /// The limit on streams that are not closed.
    pub max_streams: usize,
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
    /// The time.
    pub clock: Clock,
}

struct Serving {
    stream: Arc<Stream>,
    routes: Router,
    stop: watch::Sender<bool>,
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

/// The streams that instructions created.
pub struct Registry {
    options: Options,
    root: Arc<Store>,
    identity: Arc<Identity>,
    streams: RwLock<Streams>,
    /// The stores of other services, by their name in the catalog.
    attached: Mutex<Vec<(&'static str, Arc<Store>)>>,
    /// Locked during each instruction, and each start or removal of a stream.
    executing: Mutex<()>,
    /// Locked during a backup or a deletion, and before `executing`.
    copying: Mutex<()>,
    stop: watch::Sender<bool>,
}

impl Registry {
    /// Opens the root and every stream. A stream that cannot be opened is quarantined.
    ///
    /// # Errors
    /// When the root is damaged or lost, or a folder that had an operator token is opened without one.
    pub fn open(options: Options) -> Result<Arc<Self>> {
        let root = Arc::new(open_root(&*options.catalog)?);
        if options.operator_tokens.is_empty() && HOSTED.get(&*root)?.is_some() {
            root.close()?;
            bail!("This data folder belongs to `host`, and demo mode would open it to anyone. Use another --data.");
        }
        if !options.operator_tokens.is_empty() {
            root.write(|transaction| {
                HOSTED.put(transaction, &true);
                anyhow::Ok(())
            })?;
        }
        let identity = Arc::new(Identity::open(&root)?);
        let (streams, attached, executing, copying, stop) = Default::default();
        let registry = Arc::new(Self { options, root, identity, streams, attached, executing, copying, stop });
        registry.start_all()?;
        Ok(registry)
    }

    /// The root store.
    pub const fn root(&self) -> &Arc<Store> {
        &self.root
    }

    /// Includes another service's store in backups, the health check and [`Self::release`]. Returns the stop signal.
    pub fn attach(&self, name: &'static str, store: Arc<Store>) -> watch::Receiver<bool> {
        self.attached.lock().unwrap_or_else(PoisonError::into_inner).push((name, store));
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
        let mut closed = Ok(());
        for (id, serving) in self.serving() {
            closed = closed.and(serving.stream.exchange.broker.close().await.with_context(|| format!("stream {id}")));
        }
        self.stop();
        closed
    }

    fn stop(&self) {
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

    fn address_of(&self, id: &Bytes32) -> String {
        format!("{}/streams/{id}", self.options.address)
    }
}

/// A new root gets a new key, so it is created only where no stream exists.
fn open_root(catalog: &dyn Catalog) -> Result<Store> {
    const LOST: &str =
        "The root database, provider.redb, holds the key of the existing streams. Restore it from a backup";
    let is_new = catalog.names()?.is_empty();
    let root = match catalog.open("") {
        Ok(Some(engine)) => Store::new(engine),
        Ok(None) if is_new => Store::new(catalog.create("")?),
        Ok(None) => bail!("{LOST}: it is missing or empty"),
        Err(error @ remuda_store::Error::Damaged(_)) => return Err(error).context(LOST),
        Err(error) => return Err(error).context("cannot open the data folder"),
    };
    ensure!(is_new || SEED.get(&root)?.is_some(), "{LOST}: it has no key");
    Ok(root)
}

fn ids(source: &dyn Read, list: &Cell<Raw>) -> Result<Vec<Bytes32>> {
    list.get(source)?.unwrap_or_default().0.chunks(32).map(|id| Ok(Bytes32::from_bytes(id)?)).collect()
}

/// Adds an id to a list, or removes it.
fn set_listed(
    transaction: &remuda_store::Transaction<'_>,
    list: &Cell<Raw>,
    id: &Bytes32,
    is_listed: bool,
) -> Result<()> {
    let others = ids(transaction, list)?.into_iter().filter(|other| other != id);
    list.put(transaction, &Raw(others.chain(is_listed.then_some(*id)).flat_map(|id| id.0).collect()));
    Ok(())
}
