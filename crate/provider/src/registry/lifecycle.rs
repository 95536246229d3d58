//! Starting, quarantining and deleting streams. One stream's fault never stops another.

use std::future::Future;
use std::sync::{Arc, PoisonError, Weak};
use std::time::Duration;

use anyhow::{ensure, Context, Result};
use axum::extract::DefaultBodyLimit;
use remuda_broker::chain::Chain;
use remuda_broker::env::Env;
use remuda_broker::exchange::Exchange;
use remuda_store::{Error, Store};
use remuda_wire::bound::MAX_WIRE_FRAME_BYTES;
use remuda_wire::chain::StreamStatus;
use remuda_wire::preimage::key_stream_id;
use remuda_wire::Bytes32;
use tokio::sync::watch;
use tracing::Instrument;

use super::changes::Publication;
use super::notes::Note;
use super::on_demand::schedule;
use super::operator::LOSS_ADVICE;
use super::{Entry, Options, Registry, Serving, Status, SPARE_STREAMS};
use crate::chain::LocalChain;
use crate::http::{bytes32, stream_routes};
use crate::stream::{Endpoint, Stream};

/// How often damage is looked for, and a stream whose storage was unavailable is opened again.
const SUPERVISION: Duration = Duration::from_secs(5);
/// The clock is stored every five minutes. A crash adds at most that to the downtime.
const ROUNDS_PER_READING: u64 = 60;

impl Registry {
    pub(super) fn start_all(&self) -> Result<()> {
        let listed = self.index.all()?;
        let mut existing = listed.iter().filter(|(_, status)| **status != Status::Deleted).map(|(id, _)| *id);
        let at_once = self.options.idle_ms.map_or(usize::MAX, |_| SPARE_STREAMS);
        existing.by_ref().take(at_once).for_each(|id| self.start(&id));
        self.idle.check_later(existing.collect());
        for id in self.options.catalog.names()?.iter().filter_map(|name| bytes32(name).ok()) {
            let outcome = match listed.get(&id) {
                None => self.adopt(&id),
                Some(Status::Deleted) => self.remove_files(&id),
                Some(Status::Active | Status::Closed) => Ok(()),
            };
            if let Err(error) = outcome {
                tracing::warn!(stream = %id, "an unlisted database was left alone: {error:#}");
            }
        }
        Ok(())
    }

    pub(super) fn start_supervision(self: &Arc<Self>) {
        self.spawn(self.stop.subscribe(), supervise(Arc::downgrade(self)));
    }

    /// Lists a stream that an interrupted creation or an older root left unlisted.
    fn adopt(&self, id: &Bytes32) -> Result<()> {
        let Some(engine) = self.options.catalog.open(&id.to_string())? else { return Ok(()) };
        let store = Store::new(engine);
        let is_empty = LocalChain::stored(&store).map(|records| records.is_none());
        store.close()?;
        if is_empty? {
            return self.remove_files(id);
        }
        self.index.advance(id, Status::Active)?;
        self.start(id);
        self.close_surplus();
        Ok(())
    }

    fn remove_files(&self, id: &Bytes32) -> Result<()> {
        Ok(self.options.catalog.remove(&id.to_string())?)
    }

    pub(super) fn start(&self, id: &Bytes32) {
        if let Err(error) = self.try_start(id) {
            self.quarantine(id, &error);
        }
    }

    pub(super) fn try_start(&self, id: &Bytes32) -> Result<()> {
        let span = tracing::error_span!("stream", %id);
        let serving = span.in_scope(|| self.open_stream(id))?;
        let env = &serving.stream.exchange.env;
        if let Some(cause) = env.store.loss().filter(|_| env.stream().status == StreamStatus::Active) {
            tracing::error!(stream = %id, "the stream is quarantined: {cause}. {LOSS_ADVICE}");
        }
        self.spawn(serving.stop.subscribe(), Arc::clone(&serving.stream.exchange).run().instrument(span));
        self.set(id, Some(Entry::Serving(Arc::new(serving))));
        Ok(())
    }

    fn open_stream(&self, id: &Bytes32) -> Result<Serving> {
        let Options { catalog, cors, sockets, decorator, clock, streams, .. } = &self.options;
        let store = Arc::new(Store::new(catalog.open(&id.to_string())?.context("its database is missing or empty")?));
        let chain =
            Arc::new(LocalChain::open(Arc::clone(&store), self.identity.context.clone(), &self.address_of(id))?);
        ensure!(chain.records().stream.stream_id == *id, "its database belongs to another stream");
        // A crash can come between closing a stream and listing it as closed.
        if matches!(chain.records().stream.status, StreamStatus::Closed | StreamStatus::DataExpired) {
            self.index.advance(id, Status::Closed)?;
        }
        let (stop, closing) = watch::channel(false);
        let earlier = self.suspended(id)?;
        let open = if earlier.is_some() { Exchange::resume } else { Exchange::open };
        let open_broker = |chain: Arc<dyn Chain>| {
            let signer = self.identity.key.clone();
            let env = Env { store, chain, signer, clock: clock.clone(), signal: Default::default() };
            anyhow::Ok(Arc::new(open(env, *streams, closing)?.with_safeguards(Arc::clone(&self.safeguards))?))
        };
        let endpoint: Arc<dyn Endpoint> = match decorator {
            Some(decorator) => decorator.open(&self.identity, Arc::clone(&chain), Box::new(open_broker))?,
            None => Arc::new(Stream { exchange: open_broker(chain.clone())?, chain: Arc::clone(&chain) }),
        };
        let stream = Arc::new(Stream { exchange: Arc::clone(endpoint.exchange()), chain });
        let path = format!("/streams/{id}/cbqs");
        let routes = stream_routes(Arc::clone(&endpoint), &path).merge(sockets(endpoint, &path));
        Ok(Serving {
            publication: Publication::new(&stream.exchange)?,
            stream,
            routes: routes.layer(DefaultBodyLimit::max(MAX_WIRE_FRAME_BYTES)).layer(cors.clone()),
            stop,
            activity: Default::default(),
            earlier: earlier.unwrap_or_default(),
        })
    }

    pub(super) fn quarantine(&self, id: &Bytes32, error: &anyhow::Error) {
        let (cause, heals) =
            (format!("{error:#}"), matches!(error.downcast_ref(), Some(Error::Unavailable(_) | Error::InUse)));
        if !matches!(self.find(id), Some(Entry::Quarantined { cause: known, .. }) if known == cause) {
            let fix = match (heals, self.is_shared) {
                (true, _) => "It will be tried again",
                (false, true) => "Run `remuda stream recover --lost`, or delete the stream",
                (false, false) => "Restore its folder and restart, or delete the stream",
            };
            tracing::error!(stream = %id, "the stream is quarantined: {cause}. {fix}.");
        }
        self.set(id, Some(Entry::Quarantined { cause, heals }));
    }

    /// Replaces a stream's entry, and stops the stream if it was served.
    pub(super) fn set(&self, id: &Bytes32, entry: Option<Entry>) {
        let mut streams = self.streams.write().unwrap_or_else(PoisonError::into_inner);
        let before = streams.remove(id);
        if let Some(entry) = entry {
            streams.main_ids.insert(key_stream_id(id), *id);
            streams.entries.insert(*id, entry);
        }
        drop(streams);
        if let Some(Entry::Serving(serving)) = before {
            serving.stop.send_replace(true);
            if let Err(error) = serving.stream.exchange.env.store.close() {
                tracing::warn!(stream = %id, "the database did not close cleanly: {error}");
            }
        }
    }

    /// Stops a stream and deletes its data. Returns false if the stream never existed.
    pub(super) fn delete(&self, id: &Bytes32) -> Result<bool> {
        let _locks = (self.copying.lock().unwrap_or_else(PoisonError::into_inner), self.lock(id));
        if self.index.status(id)?.is_none() {
            return Ok(false);
        }
        // Another node finishes the deletion if this one dies.
        if self.is_shared {
            self.root.write(|transaction| schedule(transaction, id, self.options.clock.now_ms()))?;
        }
        self.index.advance(id, Status::Deleted)?;
        self.set(id, None);
        self.safeguards.forget(id);
        self.remove_files(id)?;
        self.publish_deletion(id)?;
        self.root.write(|transaction| Note::default().write(transaction, id))?;
        tracing::info!(stream = %id, "the stream was deleted");
        Ok(true)
    }

    pub(super) fn spawn(&self, mut stop: watch::Receiver<bool>, work: impl Future<Output = ()> + Send + 'static) {
        (self.options.spawn)(Box::pin(async move {
            tokio::select! {
                biased;
                _ = stop.wait_for(|stop| *stop) => {}
                () = work => {}
            }
        }));
    }

    fn check_streams(&self, round: u64) -> Result<()> {
        for (id, entry) in self.entries() {
            if matches!(&entry, Entry::Serving(serving) if serving.stream.exchange.env.store.failure().is_none()) {
                continue;
            }
            let _one_at_a_time = self.lock(&id);
            match self.find(&id) {
                Some(Entry::Serving(serving)) => {
                    if let Some(damage @ Error::Damaged(_)) = serving.stream.exchange.env.store.failure() {
                        self.quarantine(&id, &damage.into());
                    }
                }
                Some(Entry::Quarantined { heals: true, .. }) => self.start(&id),
                Some(Entry::Quarantined { .. }) | None => {}
            }
        }
        self.root.maintain()?;
        if round.is_multiple_of(ROUNDS_PER_READING) {
            self.safeguards.store(&self.root)?;
        }
        if self.is_shared {
            self.forget_recovered()?;
        }
        self.publish_heads()
    }
}

async fn supervise(registry: Weak<Registry>) {
    let Some(clock) = registry.upgrade().map(|registry| registry.options.clock.clone()) else { return };
    for round in 1..u64::MAX {
        clock.sleep(SUPERVISION).await;
        let Some(registry) = registry.upgrade() else { return };
        if let Err(error) = clock.write(move || registry.check_streams(round)).await {
            tracing::error!("the root database cannot be written: {error:#}");
        }
    }
}
