//! The provider's topics service without tokens or limits, and with faults around it.
//!
//! | module | what |
//! |---|---|
//! | `tap`, `journal` | the envelopes of each commit, and their copy in `topics.redb`; the service's store is in memory |
//! | `replica` | a second log that readers see after a lag |
//! | [`fault`], [`body`] | what it does wrong on request, in messages and below them |

pub mod body;
pub mod fault;
mod journal;
mod replica;
pub mod settings;
mod tap;

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use axum::Router;
use futures_util::{stream, StreamExt};
use remuda_broker::clock::Clock;
use remuda_provider::topics::entry::Entry;
use remuda_provider::topics::log::{Log, Policy};
use remuda_provider::topics::service::{Responses, Service};
use remuda_provider::topics::transport::{self, PublishService, QueryService, SubscriptionService};
use remuda_store::memory::MemoryEngine;
use remuda_store::{Engine, Store};
use remuda_streaming::proto;
use tokio::sync::watch;
use tonic::{Request, Response, Status};
use tower_http::cors::AllowOrigin;

use body::BodyFault;
use fault::Fault;
use journal::Journal;
use settings::BackendSettings;

/// One backend.
#[derive(Debug)]
pub struct Backend {
    /// Takes the publishes.
    pub primary: Service,
    /// Answers the reads. Without a lag it is the primary.
    reader: Service,
    settings: BackendSettings,
    streams: AtomicU64,
}

impl Backend {
    /// Opens the envelopes in `folder`, or none in memory. `closing` becomes true when the provider stops.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub fn open(
        settings: BackendSettings,
        folder: Option<&Path>,
        closing: &watch::Receiver<bool>,
    ) -> Result<Arc<Self>> {
        let log = |engine: Arc<dyn Engine>| Log::open(Arc::new(Store::new(engine)), policy(&settings), Clock::System);
        let service = |engine| anyhow::Ok(Service::new(log(engine)?, settings.keepalive_ms, closing.clone()));
        let (journal, stored) = folder.map(Journal::open).transpose()?.unzip();
        let filled = || {
            let memory: Arc<dyn Engine> = Arc::new(MemoryEngine::default());
            log(Arc::clone(&memory))?.import(stored.clone().unwrap_or_default())?;
            anyhow::Ok(memory)
        };
        let mut engine = filled()?;
        let replica = (settings.replica_lag_ms > 0).then(|| service(filled()?)).transpose()?;
        if let Some(replica) = &replica {
            engine = replica::feed(engine, Arc::clone(replica.log()), Duration::from_millis(settings.replica_lag_ms));
        }
        if let Some(journal) = journal {
            engine = journal.before(engine);
        }
        let primary = service(engine)?;
        let reader = replica.unwrap_or_else(|| primary.clone());
        Ok(Arc::new(Self { primary, reader, settings, streams: AtomicU64::new(0) }))
    }

    /// Its routes, for pages of this machine.
    pub fn routes(self: &Arc<Self>) -> Router {
        transport::routes(self)
            .layer(axum::middleware::from_fn(body::distort))
            .layer(transport::cors(AllowOrigin::predicate(|origin, _| remuda_provider::http::is_loopback(origin))))
    }

    /// The fault that the stream which opens now gets: the first streams get them in turn, later ones none.
    fn next_fault(&self) -> Option<Fault> {
        let stream = self.streams.fetch_add(1, Ordering::Relaxed);
        let faults = &self.settings.faults;
        let count = u64::try_from(faults.len()).ok().filter(|count| *count > 0)?;
        let told = stream < self.settings.faulty_streams;
        told.then(|| usize::try_from(stream % count).ok().and_then(|index| faults.get(index)).copied()).flatten()
    }

    /// Publishes the newest envelope of the first topic again, as somebody else's.
    async fn repeat_newest(&self, request: proto::SubscribeStaticRequest) -> Result<(), Status> {
        let topics = request.topics.into_iter().take(1).filter_map(|query| query.topic).collect();
        let newest =
            self.reader.query_newest(proto::QueryNewestRequest { topics, include_full_envelope: true }).await?;
        let envelopes = newest.results.into_iter().filter_map(|newest| newest.envelope).collect();
        self.primary.publish(proto::PublishRequest { envelopes }, Entry::new).await.map(drop)
    }
}

/// Keeps everything, and leaves gaps between sequence ids that are the same in every run.
fn policy(settings: &BackendSettings) -> Policy {
    let gaps = settings.sequence_gap.saturating_add(1);
    Policy {
        next_id: Box::new(move |last, _| last + 1 + last.wrapping_mul(7).wrapping_add(3) % gaps),
        retention_ms: None,
        key_retention_ms: None,
        max_bytes: u64::MAX,
    }
}

#[tonic::async_trait]
impl PublishService for Backend {
    /// Stores repeated envelopes and invalid key packages too, because clients must cope with a backend that does.
    async fn publish(
        &self,
        request: Request<proto::PublishRequest>,
    ) -> Result<Response<proto::PublishResponse>, Status> {
        self.primary.publish(request.into_inner(), Entry::new).await.map(Response::new)
    }
}

#[tonic::async_trait]
impl QueryService for Backend {
    async fn query(&self, request: Request<proto::QueryRequest>) -> Result<Response<proto::QueryResponse>, Status> {
        self.reader.query(request.into_inner()).await.map(Response::new)
    }

    async fn query_newest(
        &self,
        request: Request<proto::QueryNewestRequest>,
    ) -> Result<Response<proto::QueryNewestResponse>, Status> {
        self.reader.query_newest(request.into_inner()).await.map(Response::new)
    }
}

#[tonic::async_trait]
impl SubscriptionService for Backend {
    type SubscribeStaticStream = Responses;

    async fn subscribe_static(
        &self,
        request: Request<proto::SubscribeStaticRequest>,
    ) -> Result<Response<Responses>, Status> {
        let honest = self.reader.subscribe(request.get_ref())?;
        let Some(fault) = self.next_fault() else { return Ok(Response::new(honest)) };
        if fault == Fault::RacingPublication {
            self.repeat_newest(request.into_inner()).await?;
        }
        let bent = honest.flat_map(move |next| match next {
            Ok(response) => stream::iter(fault.bend(response).into_iter().map(Ok).collect::<Vec<_>>()),
            Err(status) => stream::iter(vec![Err(status)]),
        });
        let mut response = Response::new(bent.boxed());
        if let Some(fault) = BodyFault::of(fault) {
            response.extensions_mut().insert(fault);
        }
        Ok(response)
    }
}
