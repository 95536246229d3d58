//! Deciding which node performs a request.

use std::sync::atomic::Ordering;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use axum::extract::Request;
use axum::http::{header, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::Router;
use remuda_store::Error;
use tower::ServiceExt;

use super::owners::Route;
use super::pending::Pending;
use super::services::Leased;
use super::{Node, Unit};
use crate::problem::{Problem, MOVING_HEADER};
use crate::registry::{stream_named_by, MAX_INSTRUCTION_BYTES};

/// Marks a request from a node that has lost the database. Its receiver treats it as a client's.
const RELAYED: &str = "remuda-relayed";
/// The pause before a request is tried again.
const RETRY: Duration = Duration::from_millis(100);
/// A request waits this much longer than a lease lasts.
const TAKEOVER: Duration = Duration::from_secs(2);

/// Who sent a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Caller {
    /// Its request may be forwarded.
    Client,
    /// Another node, which has forwarded it already.
    Peer,
}

/// Where a unit is served.
enum Place {
    Here,
    There(Route),
    /// Its lease is changing hands.
    Moving,
    /// It does not exist, which any node can say.
    Nowhere,
}

fn database_down() -> Problem {
    let message = "This node cannot use PostgreSQL. It continues when it can. Its log has the cause.";
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, "storage-failed", message)
}

impl Node {
    /// Routes that pass each request to `local`, on the node that must perform it.
    pub fn routes(self: &Arc<Self>, local: Router, caller: Caller) -> Router {
        let node = Arc::clone(self);
        Router::new().fallback(async move |request: Request| {
            // The guard has checked the origin.
            let origin = request.headers().get(header::ORIGIN).cloned();
            let readable = origin.map(|origin| [(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin)]);
            node.answer(local, caller, request).await.map_err(|problem| (readable, problem))
        })
    }

    async fn answer(self: &Arc<Self>, local: Router, caller: Caller, request: Request) -> Result<Response, Problem> {
        let mut pending = Pending::new(request);
        let is_relayed = pending.parts.headers.remove(RELAYED).is_some() && caller == Caller::Peer;
        if pending.parts.uri.path() == "/health" {
            if !self.is_database_up() {
                return Err(database_down());
            }
            return Ok(self.with_losses(local.oneshot(pending.request()?).await.into_response()));
        }
        let Some(unit) = self.unit_of(&mut pending).await? else {
            return Ok(local.oneshot(pending.request()?).await.into_response());
        };
        let deadline = Instant::now() + self.timeouts.lease + TAKEOVER;
        for attempt in 0.. {
            let is_down = self.database.failure().is_some();
            let response = match (is_down, caller) {
                (false, _) => self.attempt(&local, caller == Caller::Client || is_relayed, unit, &mut pending).await?,
                (true, Caller::Client) => self.relay(attempt, &mut pending).await?,
                (true, Caller::Peer) => None,
            };
            if let Some(response) = response.filter(|response| !response.headers().contains_key(MOVING_HEADER)) {
                return Ok(response);
            }
            let is_late = Instant::now() >= deadline;
            if is_late && is_down {
                return Err(database_down());
            }
            if is_late || caller == Caller::Peer || self.is_leaving() {
                break;
            }
            tokio::time::sleep(RETRY).await;
        }
        Err(Problem::moving())
    }

    /// Passes a request to any other node, because a load balancer may keep sending requests here.
    async fn relay(&self, attempt: usize, pending: &mut Pending) -> Result<Option<Response>, Problem> {
        let others = self.database.others();
        let Some(address) = others.into_iter().cycle().nth(attempt) else { return Ok(None) };
        let route = Route::via(address, self.relays.subscribe());
        if let Err(cause) = self.forwarder.check(&route).await {
            self.forwarder.log(&route.address, &cause);
            return Ok(None);
        }
        pending.parts.headers.insert(RELAYED, HeaderValue::from_static("1"));
        let response = self.forward(route, pending).await;
        pending.parts.headers.remove(RELAYED);
        response
    }

    async fn unit_of(&self, pending: &mut Pending) -> Result<Option<Unit>, Problem> {
        let uri = &pending.parts.uri.clone();
        if uri.path() == "/instructions" {
            let body = pending.keep(MAX_INSTRUCTION_BYTES).await?;
            return Ok(self.registry.stream_instructed_by(uri, &body).map(Unit::Stream));
        }
        let mut services = self.services.iter().map(|leased| &leased.service);
        let service = services.find(|service| uri.path().starts_with(service.prefix));
        Ok(stream_named_by(uri).map(Unit::Stream).or(service.map(|service| Unit::Service(service.name))))
    }

    /// `None`, or a response with [`MOVING_HEADER`], means that nothing was performed.
    async fn attempt(
        self: &Arc<Self>,
        local: &Router,
        may_forward: bool,
        unit: Unit,
        pending: &mut Pending,
    ) -> Result<Option<Response>, Problem> {
        if let Some(response) = self.serve(local, unit, pending).await? {
            return Ok(Some(response));
        }
        let place = match self.owners.route(unit).filter(|_| may_forward) {
            Some(route) => Place::There(route),
            None => self.blocking(move |node| node.find_or_load(unit)).await?,
        };
        match place {
            Place::Here => self.serve(local, unit, pending).await,
            Place::Nowhere => Ok(Some(local.clone().oneshot(pending.request()?).await.into_response())),
            Place::There(route) if may_forward => self.forward(route, pending).await,
            Place::There(_) | Place::Moving => Ok(None),
        }
    }

    /// `None` unless the unit is open here.
    async fn serve(&self, local: &Router, unit: Unit, pending: &mut Pending) -> Result<Option<Response>, Problem> {
        let id = match unit {
            Unit::Stream(id) => id,
            Unit::Service(name) => {
                let running = self.service(name).and_then(Leased::running).filter(|_| self.database.holds(name));
                let Some(running) = running else { return Ok(None) };
                return Ok(Some(running.routes.oneshot(pending.request()?).await.into_response()));
            }
        };
        let Some(visit) = self.registry.visit(&id) else { return Ok(None) };
        // After a pause, the stream's state in memory may be older than what its next owner has served.
        if visit.stream().is_some_and(|id| !self.database.holds(&id.to_string())) {
            return Ok(None);
        }
        let response = local.clone().oneshot(pending.request()?).await.into_response();
        // A stream that was closed here meanwhile must not look as if it did not exist.
        let is_open = || self.registry.visit(&id).is_some_and(|now| now.stream().is_none() || now.is_beside(&visit));
        Ok(Some(response).filter(|response| response.status() != StatusCode::NOT_FOUND || is_open()))
    }

    /// `None` if the request can be made again.
    async fn forward(&self, route: Route, pending: &mut Pending) -> Result<Option<Response>, Problem> {
        pending.keep_if_small().await?;
        let address = route.address.clone();
        match self.forwarder.send(route, pending.request()?).await {
            Ok(response) => {
                self.forwarded.fetch_add(1, Ordering::Relaxed);
                Ok(Some(response))
            }
            Err(failure) => {
                self.forwarder.log(&address, &failure.cause);
                if failure.was_sent && pending.parts.method != Method::GET {
                    let message = "The stream's node did not answer, and may have performed the request. Retry it.";
                    return Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, "node-failed", message));
                }
                Ok(None)
            }
        }
    }

    /// Finds the unit's owner, or becomes it.
    fn find_or_load(&self, unit: Unit) -> Result<Place> {
        let (main, name) = match unit {
            Unit::Stream(id) => self.registry.index().main_id(&id).map(|id| (Unit::Stream(id), id.to_string()))?,
            Unit::Service(name) => (unit, name.to_owned()),
        };
        match self.database.owners(std::slice::from_ref(&name))?.remove(&name) {
            Some(owner) if !owner.is_this_process => Ok(Place::There(self.owners.learn(unit, name, owner))),
            _ => match self.load(main) {
                Ok(true) => Ok(Place::Here),
                Ok(false) => Ok(Place::Nowhere),
                Err(error) if error.downcast_ref() == Some(&Error::InUse) => Ok(Place::Moving),
                Err(error) => Err(error),
            },
        }
    }

    /// Returns false if the unit does not exist.
    fn load(&self, unit: Unit) -> Result<bool> {
        self.unless_leaving(|| match unit {
            Unit::Stream(id) => self.registry.load(&id),
            Unit::Service(name) => self.service(name).map_or(Ok(false), |it| it.load(&*self.database).map(|()| true)),
        })
    }

    /// Runs work that takes a lease. It fails with [`Error::InUse`] once the node shuts down.
    pub(super) fn unless_leaving<T>(&self, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let _loading = self.loading.blocking_read();
        if self.is_leaving() {
            return Err(Error::InUse.into());
        }
        work()
    }
}
