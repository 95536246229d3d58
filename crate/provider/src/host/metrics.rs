//! `GET /metrics` in the OpenMetrics text format. The values are read from the streams or their notes at each scrape.

use std::convert::Infallible;
use std::sync::atomic::Ordering;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::header;
use axum::routing::get;
use axum::Router;
use futures_util::{stream, StreamExt};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::text::encode;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::Registry as Metrics;
use remuda_broker::exchange::Usage;
use remuda_broker::groups::Depth;
use remuda_broker::quota::Budget;
use tokio::runtime::Handle;
use tokio::sync::mpsc;

use super::guard::Guard;
use crate::cluster::{self, Node};
use crate::registry::{Figures, Queue, Registry};
use crate::service::Running;

const CHUNK_BYTES: usize = 60 << 10;
/// A scraper that reads nothing for this long is dropped.
const STALL: Duration = Duration::from_secs(60);

type Labels<'a> = Vec<(&'a str, &'a str)>;
type Read<T> = fn(&T) -> u64;

/// What has figures beside the registry.
#[derive(Clone)]
pub(super) enum Sources {
    Alone(Vec<Running>),
    Node(Arc<Node>),
}

pub(super) fn routes(registry: Arc<Registry>, guard: Arc<Guard>, sources: Sources) -> Router {
    let scrape = async move || {
        let (sender, mut chunks) = mpsc::channel(2);
        tokio::task::spawn_blocking(move || {
            let mut text = Chunks { text: String::new(), sender, runtime: Handle::current() };
            // A cut text lacks its `# EOF`, so Prometheus refuses it.
            if render(&mut text, &registry, &guard, &sources).and_then(|()| text.send()).is_err() {
                tracing::warn!("a scrape of the metrics was not read to its end");
            }
        });
        let body =
            Body::from_stream(stream::poll_fn(move |context| chunks.poll_recv(context)).map(Ok::<String, Infallible>));
        ([(header::CONTENT_TYPE, "application/openmetrics-text; version=1.0.0; charset=utf-8")], body)
    };
    Router::new().route("/metrics", get(scrape))
}

/// Sends the text while it is written. Each stream adds about 2 kB.
struct Chunks {
    text: String,
    sender: mpsc::Sender<String>,
    runtime: Handle,
}

impl Chunks {
    fn send(&mut self) -> std::fmt::Result {
        let sending = self.sender.send_timeout(std::mem::take(&mut self.text), STALL);
        self.runtime.block_on(sending).map_err(|_| std::fmt::Error)
    }
}

impl std::fmt::Write for Chunks {
    fn write_str(&mut self, text: &str) -> std::fmt::Result {
        self.text.push_str(text);
        if self.text.len() >= CHUNK_BYTES {
            self.send()?;
        }
        Ok(())
    }
}

/// The series of every stream.
#[derive(Debug)]
struct Streams(Vec<Figures>);

impl Streams {
    /// `series` gives the further labels and the value of each series of one stream.
    fn family<'a, S: IntoIterator<Item = (Labels<'a>, u64)>>(
        &'a self,
        encoder: &mut DescriptorEncoder<'_>,
        (name, help, kind): (&str, &str, MetricType),
        series: impl Fn(&'a Figures) -> S,
    ) -> std::fmt::Result {
        let mut family = encoder.encode_descriptor(name, help, None, kind)?;
        for stream in &self.0 {
            let id = stream.id.to_string();
            for (more, value) in series(stream) {
                let labels = [&[("stream", id.as_str())], &more[..]].concat();
                let encoder = family.encode_family(&labels)?;
                match kind {
                    MetricType::Counter => ConstCounter::new(value).encode(encoder)?,
                    _ => ConstGauge::new(value).encode(encoder)?,
                }
            }
        }
        Ok(())
    }
}

fn budgets(usage: &Usage) -> [(Labels<'static>, Budget, u64); 5] {
    usage.budgets().map(|(name, budget, bytes)| (vec![("budget", name)], budget, bytes))
}

impl Collector for Streams {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> std::fmt::Result {
        use MetricType::{Counter, Gauge};
        let encoder = &mut encoder;
        let single: [(_, Read<Figures>); 7] = [
            (("stream_up", "1 unless the stream is quarantined or its storage fails.", Gauge), |it| it.is_up.into()),
            (("stream_disk_bytes", "The size of the stream's files.", Gauge), |it| it.usage.disk_bytes),
            (("stream_sessions", "Open sessions.", Gauge), |it| u64::try_from(it.usage.sessions).unwrap_or(u64::MAX)),
            (("requests", "Requests that succeeded.", Counter), |it| it.totals.requests),
            (("appends", "Appends that succeeded.", Counter), |it| it.totals.appends),
            (("commits", "Durable commits.", Counter), |it| it.totals.commits),
            (("failed_commits", "Commits that the storage refused.", Counter), |it| it.totals.failed_commits),
        ];
        for (family, read) in single {
            self.family(encoder, family, |it| [(Vec::new(), read(it))])?;
        }
        self.family(encoder, ("stream_used_bytes", "The use of each budget.", Gauge), |it| {
            budgets(&it.usage).map(|(labels, _, bytes)| (labels, bytes))
        })?;
        self.family(encoder, ("stream_limit_bytes", "The size of each budget.", Gauge), |it| {
            budgets(&it.usage).map(|(labels, budget, _)| (labels, budget.size(it.usage.other_limit_bytes)))
        })?;
        self.family(encoder, ("refusals", "Refused requests and sessions.", Counter), |it| {
            it.totals.refusals.iter().map(|(code, count)| (vec![("code", code.as_str())], *count))
        })?;
        let depths: [(_, _, Read<Depth>); 3] = [
            ("queue_waiting_jobs", "The depth of a group's queue, without leased jobs.", |it| it.waiting),
            ("queue_leased_jobs", "Jobs that a worker holds.", |it| it.leased.into()),
            ("queue_dead_letters", "Dead letters that can be redriven.", |it| it.dead),
        ];
        for (name, help, read) in depths {
            self.family(encoder, (name, help, Gauge), |it| {
                it.queues
                    .iter()
                    .map(|Queue { lane, group, depth }| (vec![("lane", &**lane), ("group", group)], read(depth)))
            })?;
        }
        Ok(())
    }
}

fn render(text: &mut Chunks, registry: &Registry, guard: &Guard, sources: &Sources) -> std::fmt::Result {
    let metrics = &mut Metrics::with_prefix("remuda");
    metrics.register_collector(Box::new(Streams(registry.figures())));
    let open = ConstGauge::new(u64::try_from(registry.loaded().len()).unwrap_or(u64::MAX));
    metrics.register("open_streams", "Streams that this process has open", open);
    let (restored, behind) = registry.unrecovered();
    for (name, help, count) in [
        ("restored_streams", "Streams from a backup that need a recovery", restored),
        ("streams_behind_clients", "Streams that have met a client that is ahead of their data", behind),
    ] {
        metrics.register(name, help, ConstGauge::new(u64::try_from(count).unwrap_or(u64::MAX)));
    }
    metrics.register(
        "rate_limited",
        "Requests over --requests-per-second",
        ConstCounter::new(guard.rate_limited.load(Ordering::Relaxed)),
    );
    // A scrape must not wait for a database that is down.
    if !matches!(sources, Sources::Node(node) if !node.report().is_database_up) {
        register_backup(metrics, registry);
    }
    let services = match sources {
        Sources::Alone(services) => services.clone(),
        Sources::Node(node) => {
            register_node(metrics, &node.report());
            node.running()
        }
    };
    services.iter().for_each(|service| (service.metrics)(metrics));
    encode(text, metrics)
}

fn register_backup(metrics: &mut Metrics, registry: &Registry) {
    match registry.last_backup().and_then(|last| Ok((last, registry.last_backup_without_state()?))) {
        Ok(((at_ms, skipped), without_state)) => {
            let time = ConstGauge::new(at_ms / 1_000);
            metrics.register("last_backup_timestamp_seconds", "When the last backup ended, or 0", time);
            metrics.register("last_backup_skipped_streams", "Streams that it lacks", ConstGauge::new(skipped));
            let help = "Streams for which it lacks the owner's current state";
            metrics.register("last_backup_streams_without_state", help, ConstGauge::new(without_state));
        }
        Err(error) => tracing::warn!("the last backup is missing from the metrics: {error:#}"),
    }
}

fn register_node(metrics: &mut Metrics, report: &cluster::Report) {
    let up = ConstGauge::new(u64::from(report.is_database_up));
    metrics.register("database_up", "1 unless renewals of the leases or commits fail", up);
    let replicated = ConstGauge::new(u64::from(report.is_database_replicated));
    metrics.register("database_replicated", "1 while commits wait for a standby's disk", replicated);
    let stopped = ConstGauge::new(report.stopped_streams);
    metrics.register("stopped_streams", "Streams of the cluster that lost commits and need a recovery", stopped);
    metrics.register("forwarded_requests", "Requests passed to another node", ConstCounter::new(report.forwarded));
    metrics.register("lost_leases", "Leases that ran out", ConstCounter::new(report.lost_leases));
}
