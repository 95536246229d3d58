//! `GET /metrics` in the OpenMetrics text format. The values are read from the streams at each scrape.

use std::sync::atomic::Ordering;
use std::sync::Arc;

use axum::http::header;
use axum::response::IntoResponse;
use axum::routing::get;
use axum::Router;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::{ConstCounter, Counter};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::registry::{Metric, Registry as Metrics};
use remuda_broker::quota::Budget;

use super::guard::Guard;
use crate::cluster::{self, Node};
use crate::problem::Problem;
use crate::registry::{Registry, Report};
use crate::service::Running;

type Labels = Vec<(&'static str, String)>;
type Level = Gauge<u64, std::sync::atomic::AtomicU64>;

/// What has figures beside the registry.
#[derive(Clone)]
pub(super) enum Sources {
    Alone(Vec<Running>),
    Node(Arc<Node>),
}

pub(super) fn routes(registry: Arc<Registry>, guard: Arc<Guard>, sources: Sources) -> Router {
    let scrape = async move || {
        let work = tokio::task::spawn_blocking(move || anyhow::Ok(render(&registry, &guard, &sources)?));
        let text = work.await.map_err(anyhow::Error::from)??;
        Ok::<_, Problem>(
            ([(header::CONTENT_TYPE, "application/openmetrics-text; version=1.0.0; charset=utf-8")], text)
                .into_response(),
        )
    };
    Router::new().route("/metrics", get(scrape))
}

fn family<M: Default>(metrics: &mut Metrics, name: &str, help: &str) -> Family<Labels, M>
where
    Family<Labels, M>: Metric,
{
    let family = Family::default();
    metrics.register(name, help, family.clone());
    family
}

fn render(registry: &Registry, guard: &Guard, sources: &Sources) -> Result<String, std::fmt::Error> {
    let metrics = &mut Metrics::with_prefix("remuda");
    let up = family::<Level>(metrics, "stream_up", "1 unless the stream is quarantined or its storage fails");
    let used = family::<Level>(metrics, "stream_used_bytes", "The use of each budget");
    let limit = family::<Level>(metrics, "stream_limit_bytes", "The size of each budget");
    let disk = family::<Level>(metrics, "stream_disk_bytes", "The size of the stream's files");
    let sessions = family::<Level>(metrics, "stream_sessions", "Open sessions");
    let requests = family::<Counter>(metrics, "requests", "Requests that succeeded");
    let appends = family::<Counter>(metrics, "appends", "Appends that succeeded");
    let refusals = family::<Counter>(metrics, "refusals", "Refused requests and sessions");
    let commits = family::<Counter>(metrics, "commits", "Durable commits");
    let failures = family::<Counter>(metrics, "failed_commits", "Commits that the storage refused");
    for Report { stream_id, problem, usage, counters, commits: (succeeded, failed), .. } in &registry.reports() {
        let stream = vec![("stream", stream_id.clone())];
        let with = |name, value: &str| [stream.clone(), vec![(name, value.to_owned())]].concat();
        let open = u64::try_from(usage.sessions).unwrap_or(u64::MAX);
        for (family, value) in [(&up, problem.is_none().into()), (&disk, usage.disk_bytes), (&sessions, open)] {
            family.get_or_create(&stream).set(value);
        }
        for (name, budget, bytes) in [
            ("records", Budget::Records, usage.record_bytes),
            ("snapshots", Budget::Snapshots, usage.snapshot_bytes),
            ("archive", Budget::Archive, usage.archive_bytes),
            ("bookkeeping", Budget::Bookkeeping, usage.bookkeeping_bytes),
            ("files", Budget::Files, usage.file_bytes),
        ] {
            used.get_or_create(&with("budget", name)).set(bytes);
            limit.get_or_create(&with("budget", name)).set(budget.size(usage.limit_bytes));
        }
        for (family, count) in
            [(&requests, counters.requests), (&appends, counters.appends), (&commits, *succeeded), (&failures, *failed)]
        {
            family.get_or_create(&stream).inc_by(count);
        }
        for (code, count) in &counters.refusals {
            refusals.get_or_create(&with("code", code.name())).inc_by(*count);
        }
    }
    metrics.register(
        "rate_limited",
        "Requests over --requests-per-second",
        ConstCounter::new(guard.rate_limited.load(Ordering::Relaxed)),
    );
    register_queues(metrics, registry);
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
    let mut text = String::new();
    encode(&mut text, metrics)?;
    Ok(text)
}

fn register_queues(metrics: &mut Metrics, registry: &Registry) {
    let waiting = family::<Level>(metrics, "queue_waiting_jobs", "The depth of a group's queue, without leased jobs");
    let leased = family::<Level>(metrics, "queue_leased_jobs", "Jobs that a worker holds");
    let dead = family::<Level>(metrics, "queue_dead_letters", "Dead letters that can be redriven");
    for (stream, group, depth) in registry.queues() {
        let ids = [("stream", stream), ("lane", group.lane_id), ("group", group.group_id)];
        let labels = ids.map(|(name, id)| (name, id.to_string())).to_vec();
        for (family, count) in [(&waiting, depth.waiting), (&leased, depth.leased.into()), (&dead, depth.dead)] {
            family.get_or_create(&labels).set(count);
        }
    }
}

fn register_backup(metrics: &mut Metrics, registry: &Registry) {
    match registry.last_backup() {
        Ok((at_ms, skipped)) => {
            let time = ConstGauge::new(at_ms / 1_000);
            metrics.register("last_backup_timestamp_seconds", "When the last backup ended, or 0", time);
            metrics.register("last_backup_skipped_streams", "Streams that it lacks", ConstGauge::new(skipped));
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
    metrics.register("open_streams", "Streams that this node signs for", ConstGauge::new(report.open_streams));
    metrics.register("forwarded_requests", "Requests passed to another node", ConstCounter::new(report.forwarded));
    metrics.register("lost_leases", "Leases that ran out", ConstCounter::new(report.lost_leases));
}
