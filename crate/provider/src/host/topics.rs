//! Starts the topics service on the provider's storage.

use std::sync::Arc;

use anyhow::{Context, Result};
use remuda_broker::clock::Clock;
use remuda_store::{Catalog, Store};

use crate::registry::Registry;
use crate::topics::{Options, Topics, ENGINE};

/// Without options nothing is served, but stored topics stay in the backups.
pub(super) fn start(
    registry: &Registry,
    catalog: &dyn Catalog,
    options: Option<&Options>,
    clock: Clock,
) -> Result<Option<Arc<Topics>>> {
    let Some(options) = options else {
        match catalog.open(ENGINE) {
            Ok(Some(engine)) => drop(registry.attach(ENGINE, Arc::new(Store::new(engine)))),
            Ok(None) => {}
            Err(error) => tracing::error!("the topics database cannot be opened, so backups lack it: {error}"),
        }
        return Ok(None);
    };
    let open = || {
        let store = Arc::new(Store::new(catalog.open_or_create(ENGINE)?));
        Topics::open(Arc::clone(&store), options, clock, registry.attach(ENGINE, store))
    };
    let topics = open().context("cannot open the topics database; restore it, or start without --topics")?;
    tokio::spawn(Arc::clone(&topics).run());
    Ok(Some(topics))
}
