//! A service, on whichever node has its lease.

use std::sync::{Arc, Mutex};

use anyhow::Result;
use remuda_store::{Catalog, Store};
use tokio::sync::watch;

use crate::admission::lock;
use crate::service::{Running, Service};

struct Open {
    store: Arc<Store>,
    running: Running,
    stop: watch::Sender<bool>,
}

/// Once a service is open, it stays open until the node leaves or loses the lease.
pub(super) struct Leased {
    pub service: Service,
    open: Mutex<Option<Open>>,
    /// Locked while the service opens or closes.
    changing: Mutex<()>,
}

impl Leased {
    pub fn new(service: Service) -> Self {
        Self { service, open: Mutex::default(), changing: Mutex::default() }
    }

    /// `None` unless the service is open on this node.
    pub fn running(&self) -> Option<Running> {
        lock(&self.open).as_ref().map(|open| open.running.clone())
    }

    pub fn load(&self, catalog: &dyn Catalog) -> Result<()> {
        let (_changing, name) = (lock(&self.changing), self.service.name);
        if lock(&self.open).is_none() {
            let store = Arc::new(Store::new(catalog.open_or_create(name)?));
            // New envelopes and messages would get the numbers of the lost ones.
            if let Some(cause) = store.loss() {
                store.close()?;
                anyhow::bail!("the {name} are stopped: {cause}. See \"A database that went back\" in the manual");
            }
            let (stop, stopped) = watch::channel(false);
            let running = (self.service.open)(Arc::clone(&store), stopped)?;
            *lock(&self.open) = Some(Open { store, running, stop });
        }
        Ok(())
    }

    /// Closes the service unless `is_held` says that it may stay open. Returns whether it closed it.
    pub fn unload_unless(&self, is_held: impl FnOnce() -> bool) -> Result<bool> {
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
