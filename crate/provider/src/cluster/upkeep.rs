//! A node's background work, and its shutdown.

use std::future::Future;
use std::sync::atomic::Ordering;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use futures_util::{stream, StreamExt};
use remuda_store::Error;

use super::Node;
use crate::registry::on_demand::{Unloading, NOTE_EVERY_MS};

/// How often leases are checked, both this node's and those that it forwards to.
const WATCH: Duration = Duration::from_millis(250);
const IDLE_CHECK: Duration = Duration::from_secs(1);
/// How often changed heads are stored for the other nodes.
const PUBLISH: Duration = Duration::from_millis(500);
const HEALTH_CHECK: Duration = Duration::from_secs(2);
/// How often streams that need maintenance are looked for.
const SWEEP: Duration = Duration::from_secs(5);
/// How many streams are closed at once.
const UNLOADS: usize = 8;
/// How many notes share a commit.
const NOTES: usize = 64;

pub(super) fn start(node: &Arc<Node>) {
    repeat(node, "checking leases", WATCH, async |node| node.blocking(Node::evict_lost).await);
    repeat(node, "checking other nodes", WATCH, async |node| {
        if node.database.failure().is_none() {
            node.relays.send_replace(());
        }
        node.blocking(|node| Ok(node.owners.refresh(&node.database)?)).await
    });
    repeat(node, "a test commit", HEALTH_CHECK, async |node| node.blocking(Node::check_commits).await);
    repeat(node, "reporting lost commits", IDLE_CHECK, async |node| node.blocking(Node::check_losses).await);
    repeat(node, "closing idle streams", IDLE_CHECK, async |node| {
        node.unload_all(Unloading::Idle(node.timeouts.idle_ms)).await
    });
    repeat(node, "publishing heads", PUBLISH, async |node| node.blocking(|node| node.registry.publish_heads()).await);
    repeat(node, "maintaining idle streams", SWEEP, Node::sweep);
    repeat(node, "storing reports", Duration::from_millis(NOTE_EVERY_MS), async |node| {
        node.blocking(|node| {
            node.registry.forget_quarantined();
            node.registry.loaded().chunks(NOTES).try_for_each(|ids| node.registry.write_notes(ids))
        })
        .await
    });
}

/// Runs `work` until the node leaves. Only the first failure in a row is logged.
fn repeat<F: Future<Output = Result<()>> + Send>(
    node: &Arc<Node>,
    task: &'static str,
    pause: Duration,
    work: impl Fn(Arc<Node>) -> F + Send + 'static,
) {
    let node = Arc::clone(node);
    tokio::spawn(async move {
        let mut was_failing = false;
        loop {
            tokio::time::sleep(pause).await;
            if node.is_leaving() {
                return;
            }
            let outcome = work(Arc::clone(&node)).await;
            if let (Err(error), false) = (&outcome, was_failing) {
                tracing::warn!("{task} failed, and will be tried again: {error:#}");
            }
            was_failing = outcome.is_err();
        }
    });
}

impl Node {
    /// Closes every stream cleanly and releases its lease, so that another node continues at once.
    ///
    /// # Errors
    /// The first failure of the database. The other streams are still closed.
    pub async fn leave(self: &Arc<Self>) -> Result<()> {
        self.is_leaving.store(true, Ordering::Relaxed);
        drop(self.loading.write().await);
        let services = self.blocking(|node| node.unload_services(|_| false).1).await;
        let streams = self.unload_all(Unloading::Handover).await;
        services.and(streams).and(self.blocking(|node| Ok(node.database.leave()?)).await)
    }

    async fn unload_all(&self, reason: Unloading) -> Result<()> {
        let unloads = stream::iter(self.registry.loaded()).map(|id| {
            let registry = Arc::clone(&self.registry);
            async move { registry.unload(id, reason).await }
        });
        unloads.buffer_unordered(UNLOADS).fold(Ok(()), async |all, one| all.and(one)).await
    }

    /// Ends the connections to whatever has lost its lease. Its clients then reach the next owner.
    fn evict_lost(&self) -> Result<()> {
        let mut lost = 0;
        for id in self.registry.loaded() {
            let is_held = || self.database.holds(&id.to_string());
            lost += u64::from(!is_held() && self.registry.evict_unless(&id, is_held));
        }
        let (closed, outcome) = self.unload_services(|name| self.database.holds(name));
        lost += closed;
        if lost > 0 {
            self.lost_leases.fetch_add(lost, Ordering::Relaxed);
            tracing::warn!(lost, "leases ran out, and their streams were closed on this node");
        }
        outcome
    }

    /// Closes each service that `is_held` does not name. Returns how many it closed, and the first failure.
    fn unload_services(&self, is_held: impl Fn(&str) -> bool) -> (u64, Result<()>) {
        let unloaded = self.services.iter().map(|leased| leased.unload_unless(|| is_held(leased.service.name)));
        unloaded.fold((0, Ok(())), |(closed, all), one| {
            (closed + u64::from(!matches!(one, Ok(false))), all.and(one.map(drop)))
        })
    }

    /// Opens, prunes and closes the streams that are due, one at a time.
    async fn sweep(self: Arc<Self>) -> Result<()> {
        let mut outcome = Ok(());
        for due in self.blocking(|node| node.registry.due()).await? {
            let swept = match self.blocking(move |node| node.unless_leaving(|| node.registry.load_due(due))).await {
                Ok(()) => self.registry.unload(due.1, Unloading::Idle(self.timeouts.idle_ms)).await,
                // Its owner maintains it.
                Err(error) if error.downcast_ref() == Some(&Error::InUse) => Ok(()),
                Err(error) => Err(error),
            };
            outcome = outcome.and(swept);
        }
        outcome
    }
}
