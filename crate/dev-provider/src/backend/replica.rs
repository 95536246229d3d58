//! A replica that gets each commit after a lag.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use remuda_provider::topics::log::Log;
use remuda_store::Engine;
use tokio::sync::mpsc;
use tokio::time::{sleep_until, Instant};

use super::tap::Tap;

/// Returns an engine that commits to `engine`, and copies the envelopes to `replica`, a log in memory, after `lag`.
pub(super) fn feed(engine: Arc<dyn Engine>, replica: Arc<Log>, lag: Duration) -> Arc<dyn Engine> {
    let (sender, mut commits) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        while let Some((due, envelopes)) = commits.recv().await {
            sleep_until(due).await;
            if let Err(error) = replica.import(envelopes) {
                tracing::error!("the replica lost a commit: {error:#}");
            }
        }
    });
    Tap::wrap(engine, move |envelopes| {
        sender.send((Instant::now() + lag, envelopes)).ok().context("the replica has stopped")
    })
}
