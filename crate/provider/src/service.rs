//! An optional service beside the streams: topics, feeds or broadcasts. A cluster serves each on one node.

use std::sync::Arc;

use anyhow::Result;
use axum::Router;
use prometheus_client::registry::Registry as Metrics;
use remuda_store::Store;
use tokio::sync::watch;

/// Opens a service on its store. The service stops once the signal is true or its sender is dropped.
pub type Opener = Box<dyn Fn(Arc<Store>, watch::Receiver<bool>) -> Result<Running> + Send + Sync>;

/// A service that is configured, but not open.
pub struct Service {
    /// The name of its flag, its engine and its lease.
    pub name: &'static str,
    /// The start of all its paths.
    pub prefix: &'static str,
    /// Opens it.
    pub open: Opener,
}

/// An open service.
#[derive(Clone)]
pub struct Running {
    /// Its routes, without a fallback.
    pub routes: Router,
    /// Adds its figures to a scrape, without a storage call.
    pub metrics: Arc<dyn Fn(&mut Metrics) + Send + Sync>,
}
