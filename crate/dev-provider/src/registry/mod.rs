//! Many streams under one provider key. The registry stands in for the chain: instructions (§5) create and change them.
//!
//! The root database holds the provider's seed and the list of streams. Each stream has a database of its own in
//! `streams/ID`, and its own block heights. The registry never sees an owner's private keys.

mod instructions;
mod problem;
mod routes;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use axum::extract::DefaultBodyLimit;
use axum::Router;
use futures_util::future::BoxFuture;
use remuda_wire::bound::MAX_WIRE_FRAME_BYTES;
use remuda_wire::{Bytes32, Canonical};
use tokio::sync::watch;
use tower_http::cors::CorsLayer;

pub use self::problem::Problem;
use crate::chain::Chain;
use crate::http::stream_routes;
use crate::keys::DevKeys;
use crate::settings::Settings;
use crate::site::Site;
use crate::store::Store;
use crate::time::Clock;

/// The concatenated ids of all main streams, a named value of the root database.
const STREAMS: &str = "streams";
/// The default limit on streams that are not closed.
pub const MAX_STREAMS: usize = 256;

/// Opens or creates the database in a subfolder of the data folder.
pub type OpenStore = Box<dyn Fn(&str) -> anyhow::Result<Arc<Store>> + Send + Sync>;

/// The settings of a registry, and the parts that differ between a process and WebAssembly.
pub struct Options {
    /// The public host, port and path prefix.
    pub address: String,
    /// The token that instructions need. `None` in demo mode.
    pub operator_token: Option<String>,
    /// The limit on streams that are not closed.
    pub max_streams: usize,
    /// Timeouts and quotas of each stream.
    pub settings: Settings,
    /// The pages that may read responses.
    pub cors: CorsLayer,
    /// Opens a stream's database.
    pub open_store: OpenStore,
    /// Runs a stream's background work.
    pub spawn: fn(BoxFuture<'static, ()>),
    /// The WebSocket route of a stream at a path.
    pub sockets: fn(Arc<Site>, &str) -> Router,
    /// The time.
    pub clock: Clock,
    /// Becomes true at shutdown.
    pub closing: watch::Receiver<bool>,
}

#[derive(Clone)]
struct Hosted {
    site: Arc<Site>,
    routes: Router,
}

/// The streams that instructions created.
pub struct Registry {
    options: Options,
    root: Arc<Store>,
    keys: Arc<DevKeys>,
    /// By the id of the main stream, and also by that of its key stream.
    streams: RwLock<BTreeMap<Bytes32, Hosted>>,
    /// Instructions run one at a time.
    executing: Mutex<()>,
}

impl Registry {
    /// Opens and starts every stream that `root` lists.
    ///
    /// # Errors
    /// When a database fails or is missing, or demo mode is started on a host's folder.
    pub fn open(root: Arc<Store>, options: Options) -> anyhow::Result<Arc<Self>> {
        const HOSTED: &str = "hosted";
        if options.operator_token.is_some() {
            root.put_meta(HOSTED, &[1])?;
        } else if root.meta(HOSTED)?.is_some() {
            anyhow::bail!(
                "This data folder belongs to `host`, and demo mode would open it to anyone. Use another --data."
            );
        }
        let keys = Arc::new(DevKeys::open(&root)?);
        let registry = Self { options, root, keys, streams: RwLock::default(), executing: Mutex::default() };
        for id in registry.root.meta(STREAMS)?.unwrap_or_default().chunks(32) {
            let id = Bytes32::from_bytes(id)?;
            let store = registry.store_of(&id)?;
            anyhow::ensure!(Chain::exists(&store)?, "The folder streams/{id} is empty. Restore the whole data folder.");
            registry.start(&id, store)?;
        }
        Ok(Arc::new(registry))
    }

    /// The public key that signs every receipt.
    pub fn provider_key(&self) -> Bytes32 {
        crate::keys::public_key(&self.keys.provider).0
    }

    /// Makes every open batch durable.
    ///
    /// # Errors
    /// The first failure of a database. The other streams are still closed.
    pub async fn close(&self) -> anyhow::Result<()> {
        let mut closed = Ok(());
        for site in self.sites() {
            closed = closed.and(site.exchange.broker.close().await);
        }
        closed
    }

    fn sites(&self) -> Vec<Arc<Site>> {
        let streams = self.streams.read().unwrap_or_else(PoisonError::into_inner);
        let main = streams.iter().filter(|(id, hosted)| hosted.site.exchange.broker.chain.stream_id() == **id);
        main.map(|(_, hosted)| Arc::clone(&hosted.site)).collect()
    }

    fn find(&self, id: &Bytes32) -> Option<Hosted> {
        self.streams.read().unwrap_or_else(PoisonError::into_inner).get(id).cloned()
    }

    fn store_of(&self, id: &Bytes32) -> anyhow::Result<Arc<Store>> {
        (self.options.open_store)(&format!("streams/{id}"))
    }

    fn address_of(&self, id: &Bytes32) -> String {
        format!("{}/streams/{id}", self.options.address)
    }

    fn start(&self, id: &Bytes32, store: Arc<Store>) -> anyhow::Result<()> {
        let Options { settings, cors, spawn, sockets, clock, closing, .. } = &self.options;
        let settings = Settings { lanes: 0, lies: Vec::new(), ..settings.clone() };
        let (keys, mut closing) = (Arc::clone(&self.keys), closing.clone());
        let site =
            Arc::new(Site::with_keys(&settings, keys, store, clock.clone(), &self.address_of(id), closing.clone())?);
        // Only an instruction or a restart makes a block, so clients rarely need another chain read.
        let running = Arc::clone(&site).run(0, 0);
        spawn(Box::pin(async move {
            tokio::select! {
                biased;
                _ = closing.wait_for(|closing| *closing) => {}
                Err(error) = running => tracing::error!(%error, "a stream stopped"),
            }
        }));
        let endpoint = format!("/streams/{id}/cbqs");
        let routes =
            stream_routes(&endpoint).with_state(Arc::clone(&site)).merge(sockets(Arc::clone(&site), &endpoint));
        let routes = routes.layer(DefaultBodyLimit::max(MAX_WIRE_FRAME_BYTES)).layer(cors.clone());
        let ids = [Some(*id), site.exchange.broker.chain.stream().linked_stream_id];
        let hosted = Hosted { site, routes };
        let mut streams = self.streams.write().unwrap_or_else(PoisonError::into_inner);
        streams.extend(ids.into_iter().flatten().map(|id| (id, hosted.clone())));
        Ok(())
    }
}
