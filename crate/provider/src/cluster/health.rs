//! A node's answer to `/health`, and the checks behind it.

use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use anyhow::Result;
use axum::response::{IntoResponse, Response};
use axum::Json;

use super::Node;
use crate::http::bytes32;
use crate::registry::changes::LOG_STORE;
use crate::registry::Status;

#[derive(Debug, Default)]
pub(super) struct Health {
    /// The last test commit failed. Renewals can succeed meanwhile, because they use other tables.
    are_commits_failing: AtomicBool,
    /// The losses that this node has had reported.
    reported: Mutex<HashSet<String>>,
}

impl Node {
    pub(super) fn is_database_up(&self) -> bool {
        self.database.failure().is_none() && !self.health.are_commits_failing.load(Ordering::Relaxed)
    }

    pub(super) fn check_commits(&self) -> Result<()> {
        let outcome = self.database.check_commits();
        self.health.are_commits_failing.store(outcome.is_err(), Ordering::Relaxed);
        Ok(outcome?)
    }

    /// Has each stream that lost commits reported, and forgets the loss once its owner has closed it.
    pub(super) fn check_losses(&self) -> Result<()> {
        let (losses, mut reported) =
            (self.database.losses(), self.health.reported.lock().unwrap_or_else(PoisonError::into_inner));
        reported.retain(|name| losses.contains(name));
        for name in losses {
            match bytes32(&name) {
                Ok(id) if self.registry.index().status(&id)? > Some(Status::Active) => {
                    self.database.forget_loss(&name)?;
                    continue;
                }
                // A log of changes that went back only repeats entries.
                Err(_) if name == LOG_STORE => {
                    self.database.forget_loss(&name)?;
                    continue;
                }
                _ if reported.contains(&name) => continue,
                Ok(id) => self.registry.schedule_lost(&id)?,
                Err(_) => {}
            }
            tracing::error!(stream = %name, "PostgreSQL has lost acknowledged commits, so this is stopped until it is recovered");
            reported.insert(name);
        }
        Ok(())
    }

    /// Adds the stopped streams of the whole cluster to the registry's own answer.
    pub(super) fn with_losses(&self, health: Response) -> Response {
        let mut names: HashSet<_> = self.database.losses().into_iter().collect();
        if names.is_empty() || !health.status().is_success() {
            return health;
        }
        names.extend(self.registry.quarantined().iter().map(ToString::to_string));
        let (mut parts, _) = health.into_parts();
        parts.headers.remove(axum::http::header::CONTENT_LENGTH);
        (parts, Json(self.registry.health_report(names.len()))).into_response()
    }
}
