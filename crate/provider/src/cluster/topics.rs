//! The topics service, on whichever node has its lease.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::Result;
use axum::http::HeaderValue;
use axum::Router;
use remuda_broker::clock::Clock;
use remuda_store::{Catalog, Store};
use tokio::sync::watch;

use crate::topics::{Options, Report, Topics, ENGINE};

struct Open {
    store: Arc<Store>,
    topics: Arc<Topics>,
    routes: Router,
    stop: watch::Sender<bool>,
}

/// The topics service of one node. Once it is open, it stays open until the node leaves or loses the lease.
pub struct LeasedTopics {
    options: Options,
    origins: Vec<HeaderValue>,
    clock: Clock,
    open: Mutex<Option<Open>>,
    /// Locked while the service opens or closes.
    changing: Mutex<()>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl LeasedTopics {
    /// A service for pages of `origins`, which is not open yet.
    pub fn new(options: Options, origins: Vec<HeaderValue>, clock: Clock) -> Self {
        Self { options, origins, clock, open: Mutex::default(), changing: Mutex::default() }
    }

    /// `None` unless the service is open on this node.
    pub fn report(&self) -> Option<Report> {
        lock(&self.open).as_ref().map(|open| open.topics.report())
    }

    pub(super) fn routes(&self) -> Option<Router> {
        lock(&self.open).as_ref().map(|open| open.routes.clone())
    }

    pub(super) fn load(&self, catalog: &dyn Catalog) -> Result<()> {
        let _changing = lock(&self.changing);
        if lock(&self.open).is_none() {
            let store = Arc::new(Store::new(catalog.open_or_create(ENGINE)?));
            // New envelopes would get the ids of the lost ones.
            if let Some(cause) = store.loss() {
                store.close()?;
                anyhow::bail!("the topics are stopped: {cause}. See \"A database that went back\" in the manual");
            }
            let (stop, stopped) = watch::channel(false);
            let topics = Topics::open(Arc::clone(&store), &self.options, self.clock.clone(), stopped)?;
            tokio::spawn(Arc::clone(&topics).run());
            *lock(&self.open) = Some(Open { store, routes: topics.routes(self.origins.clone()), topics, stop });
        }
        Ok(())
    }

    /// Closes the service unless `is_held` says that it may stay open. Returns whether it closed it.
    pub(super) fn unload_unless(&self, is_held: impl FnOnce() -> bool) -> Result<bool> {
        if lock(&self.open).is_none() {
            return Ok(false);
        }
        let _changing = lock(&self.changing);
        let Some(open) = lock(&self.open).take_if(|_| !is_held()) else { return Ok(false) };
        open.stop.send_replace(true);
        open.store.close()?;
        Ok(true)
    }
}
