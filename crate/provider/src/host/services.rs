//! The flags of topics, feeds and broadcasts, and their start on the provider's storage.

use std::sync::Arc;

use anyhow::{Context, Result};
use clap::Args;
use remuda_broker::clock::Clock;
use remuda_store::{Catalog, Store};

use super::address::Origins;
use crate::bps::{self, BpsSettings};
use crate::feeds::{self, Feeds, FeedsSettings};
use crate::registry::Registry;
use crate::service::{Running, Service};
use crate::topics::{self, Topics, TopicsSettings};
use crate::{admission, http};

/// The services that store anything.
pub(super) const STORED: [&str; 2] = [topics::ENGINE, feeds::ENGINE];

#[derive(Clone, Debug, Args)]
pub(super) struct ServiceSettings {
    #[command(flatten)]
    topics: TopicsSettings,
    #[command(flatten)]
    feeds: FeedsSettings,
    #[command(flatten)]
    bps: BpsSettings,
}

impl ServiceSettings {
    /// The keys that may sign a token. There are none unless a service is on.
    pub fn secrets(&self) -> Result<Vec<String>> {
        let flags = [("--topics", self.topics.topics), ("--feeds", self.feeds.feeds), ("--bps", self.bps.bps)];
        flags.iter().find(|(_, is_on)| *is_on).map_or(Ok(Vec::new()), |(flag, _)| admission::secrets(flag))
    }

    /// The services that are on, for pages of `origins`.
    pub fn services(&self, secrets: &[String], origins: &Origins, registry: &Registry, clock: &Clock) -> Vec<Service> {
        let (key, safeguards) = (registry.provider_key(), Arc::clone(&registry.safeguards));
        let shared = || (secrets.to_vec(), origins.for_cors(), clock.clone());
        let mut services = Vec::new();
        if self.topics.topics {
            let (secrets, origins, clock) = shared();
            let options = topics::Options { secrets, limits: self.topics.limits.clone() };
            let open = move |store, stop| {
                let topics = Topics::open(store, &options, clock.clone(), stop)?;
                tokio::spawn(Arc::clone(&topics).run_with(Some(Arc::clone(&safeguards))));
                let routes = topics.routes(origins.clone());
                Ok(Running { routes, metrics: Arc::new(move |metrics| topics.report().register(metrics)) })
            };
            services.push(Service { name: topics::ENGINE, prefix: "/xmtp.", open: Box::new(open) });
        }
        if self.feeds.feeds {
            let ((secrets, origins, clock), limits) = (shared(), self.feeds.limits.clone());
            let open = move |store, stop| {
                let feeds = Feeds::open(store, &secrets, limits.clone(), clock.clone(), stop)?;
                tokio::spawn(Arc::clone(&feeds).run());
                let routes = feeds.routes().layer(http::cors().allow_origin(origins.clone()));
                Ok(Running { routes, metrics: Arc::new(move |metrics| feeds.register(metrics)) })
            };
            services.push(Service { name: feeds::ENGINE, prefix: "/watchtower/", open: Box::new(open) });
        }
        if self.bps.bps {
            let ((secrets, _, clock), limits) = (shared(), self.bps.limits.clone());
            let open = move |_, stop| {
                let node = Arc::new(bps::Node::with_tokens(&secrets, &limits, key, clock.clone(), stop)?);
                tokio::spawn(Arc::clone(&node).run());
                Ok(Running { routes: node.routes(), metrics: Arc::new(move |metrics| node.register(metrics)) })
            };
            services.push(Service { name: "bps", prefix: "/bps/", open: Box::new(open) });
        }
        services
    }
}

/// Opens the services of a provider without a cluster. The data of a service that is off stays in the backups.
pub(super) fn start(registry: &Registry, catalog: &dyn Catalog, services: &[Service]) -> Result<Vec<Running>> {
    for name in STORED.into_iter().filter(|name| services.iter().all(|service| service.name != *name)) {
        match catalog.open(name) {
            Ok(Some(engine)) => registry.attach(name, Arc::new(Store::new(engine))),
            Ok(None) => {}
            Err(error) => tracing::error!("the {name} database cannot be opened, so backups lack it: {error}"),
        }
    }
    let start = |Service { name, open, .. }: &Service| {
        if !STORED.contains(name) {
            return open(Arc::new(Store::in_memory()), registry.stop_signal());
        }
        let open = || {
            let store = Arc::new(Store::new(catalog.open_or_create(name)?));
            registry.attach(name, Arc::clone(&store));
            open(store, registry.stop_signal())
        };
        open().with_context(|| format!("cannot open the {name} database; restore it, or start without --{name}"))
    };
    services.iter().map(start).collect()
}
