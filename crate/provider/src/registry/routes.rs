//! The registry's own routes, and dispatch to its streams.
//!
//! ```text
//! GET  /health                       200, or 503 while a write to the storage fails
//! GET  /registry                     { context, provider, providerKey, streams }; operator token. ?streams=false omits them.
//! POST /instructions?sender=ADDRESS  one canonical CbqsInstructionV1; operator token
//! /admin/…                           operator token
//! /streams/ID/cbqs, /snapshots/ID/…, /cbqs/broker-state?stream=ID
//! ```

use std::sync::Arc;

use axum::body::to_bytes;
use axum::extract::{Query, Request, State};
use axum::http::{header, HeaderMap, StatusCode, Uri};
use axum::middleware::{from_fn_with_state, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use remuda_registry::instruction::Instruction;
use remuda_wire::{Address, Bytes32, Canonical};
use serde_json::{json, Value};
use tower::{service_fn, Layer, ServiceExt};

use super::{changes, operator, Entry, Registry, Status};
use crate::http::{bytes32, StateQuery};
use crate::problem::Problem;
use crate::stream::Stream;

/// Rises when an owner needs something that earlier providers lack. An owner refuses a provider with a lower number.
const PROTOCOL: u32 = 1;

/// Above the largest instruction, a provider with eight endpoints.
pub const MAX_INSTRUCTION_BYTES: usize = 32 << 10;

impl Registry {
    /// All routes. `protected` adds routes for the operator. Requests that name none of the registry's streams go to `other`.
    pub fn routes(self: &Arc<Self>, protected: Router, other: Router) -> Router {
        let (registry, cors) = (Arc::clone(self), self.options.cors.clone());
        let quarantined = Router::new().fallback(async || Problem::quarantined()).layer(cors.clone());
        let deleted: Router = Router::new().fallback(async || Problem::deleted()).layer(cors.clone());
        let absent: Router = Router::new().fallback(answer_absent).with_state((Arc::clone(self), deleted, other));
        let dispatch = move |request: Request| {
            let routes = match registry.named_by(request.uri()) {
                Some(Entry::Serving(serving)) => {
                    if request.uri().path().starts_with("/streams/") {
                        serving.activity.note_call(registry.options.clock.now_ms());
                    }
                    serving.routes.clone()
                }
                Some(Entry::Quarantined { .. }) => quarantined.clone(),
                None => absent.clone(),
            };
            routes.oneshot(request)
        };
        let opening = from_fn_with_state(Arc::clone(self), open_stream);
        operator::routes()
            .merge(changes::routes())
            .route_layer(opening.clone())
            .route("/registry", get(describe))
            .route("/instructions", post(submit))
            .with_state(Arc::clone(self))
            .merge(protected)
            .route_layer(from_fn_with_state(Arc::clone(self), require_token))
            .route("/health", get(health).with_state(Arc::clone(self)))
            .layer(cors)
            .fallback_service(opening.layer(service_fn(dispatch)))
    }

    /// The stream that a request is for.
    pub fn stream(&self, uri: &Uri) -> Option<Arc<Stream>> {
        match self.named_by(uri)? {
            Entry::Serving(serving) => Some(Arc::clone(&serving.stream)),
            Entry::Quarantined { .. } => None,
        }
    }

    fn named_by(&self, uri: &Uri) -> Option<Entry> {
        self.find(&stream_named_by(uri)?)
    }

    /// The stream that a request to `/instructions` is for, if the request is valid.
    pub fn stream_instructed_by(&self, uri: &Uri, body: &[u8]) -> Option<Bytes32> {
        self.stream_of(&sender(uri).ok()?, &Instruction::from_bytes(body).ok()?.action)
    }

    fn authenticate(&self, headers: &HeaderMap) -> Result<(), Problem> {
        let tokens = &self.options.operator_tokens;
        if tokens.is_empty() {
            return Ok(());
        }
        let refuse = |message| Err(Problem::new(StatusCode::UNAUTHORIZED, "operator-token", message));
        match crate::http::bears_token(headers, tokens) {
            Some(true) => Ok(()),
            Some(false) => refuse("The operator token is wrong. Use the provider's REMUDA_OPERATOR_TOKEN."),
            None => refuse("The operator token is missing. Use the provider's REMUDA_OPERATOR_TOKEN."),
        }
    }
}

/// The main stream or key stream that a URL names.
pub fn stream_named_by(uri: &Uri) -> Option<Bytes32> {
    let mut segments = uri.path().split('/').skip(1);
    match (segments.next()?, segments.next()?) {
        ("streams" | "snapshots", id) => bytes32(id).ok(),
        ("cbqs", _) => bytes32(&Query::<StateQuery>::try_from_uri(uri).ok()?.stream).ok(),
        ("admin", "streams") => bytes32(segments.next()?).ok(),
        _ => None,
    }
}

fn sender(uri: &Uri) -> Result<Address, Problem> {
    let mut sender = Address::ZERO;
    let given = uri.query().and_then(|query| query.strip_prefix("sender=")).unwrap_or_default();
    hex::decode_to_slice(given, &mut sender.0).map_err(|_| Problem::invalid("`sender` must be 40 hex digits."))?;
    Ok(sender)
}

async fn require_token(
    State(registry): State<Arc<Registry>>,
    request: Request,
    next: Next,
) -> Result<Response, Problem> {
    let log = |problem: &Problem| tracing::warn!(path = request.uri().path(), "refused: {}", problem.message);
    registry.authenticate(request.headers()).inspect_err(log)?;
    Ok(next.run(request).await)
}

async fn open_stream(State(registry): State<Arc<Registry>>, request: Request, next: Next) -> Result<Response, Problem> {
    let _visit = registry.enter(stream_named_by(request.uri())).await?;
    Ok(next.run(request).await)
}

/// A read of a deleted stream's state names the deletion. While the storage fails, the stream only counts as unknown.
async fn answer_absent(
    State((registry, deleted, other)): State<(Arc<Registry>, Router, Router)>,
    request: Request,
) -> Response {
    let read = if request.uri().path() == "/cbqs/broker-state" { stream_named_by(request.uri()) } else { None };
    let clock = registry.options.clock.clone();
    let is_deleted = match read {
        Some(id) => matches!(clock.write(move || registry.index.status(&id)).await, Ok(Some(Status::Deleted))),
        None => false,
    };
    let routes = if is_deleted { deleted } else { other };
    routes.oneshot(request).await.into_response()
}

/// A quarantined stream leaves the status at 200, because a load balancer must keep sending the other streams here.
async fn health(State(registry): State<Arc<Registry>>) -> Result<Json<Value>, Problem> {
    let serving = registry.serving();
    let attached = registry.attached();
    let stores = serving.iter().map(|(_, it)| &it.stream.exchange.env.store).chain(attached.iter().map(|(_, it)| it));
    let mut failures = stores.filter_map(|store| store.failure());
    if registry.root.failure().is_some()
        || failures.any(|failure| matches!(failure, remuda_store::Error::Unavailable(_)))
    {
        let message = "A database write failed. Check the disk. The provider continues when writes succeed.";
        return Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, "storage-failed", message));
    }
    Ok(Json(registry.health_report(registry.quarantined().len())))
}

async fn describe(State(registry): State<Arc<Registry>>, uri: Uri) -> Result<Json<Value>, Problem> {
    let mut description = json!({
        "context": hex::encode(registry.identity.context.to_bytes()),
        "provider": hex::encode(registry.identity.account().0),
        "providerKey": registry.provider_key().to_string(),
        "protocol": PROTOCOL,
        "hasPredecessors": true,
    });
    if uri.query() != Some("streams=false") {
        let clock = registry.options.clock.clone();
        let streams = clock.write(move || registry.index.existing()).await?;
        description["streams"] = streams.keys().map(ToString::to_string).collect();
    }
    Ok(Json(description))
}

async fn submit(State(registry): State<Arc<Registry>>, request: Request) -> Result<StatusCode, Problem> {
    // This type makes a browser ask before it sends, which protects demo mode from other sites.
    if request.headers().get(header::CONTENT_TYPE).is_none_or(|value| value != "application/octet-stream") {
        return Err(Problem::invalid("Send the instruction as application/octet-stream."));
    }
    let sender = sender(request.uri())?;
    let too_large = |_| Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "too-large", "An instruction has at most 32 KiB.");
    let body = to_bytes(request.into_body(), MAX_INSTRUCTION_BYTES).await.map_err(too_large)?;
    let Instruction { action, .. } = Instruction::from_bytes(&body)
        .map_err(|error| Problem::invalid(format!("The body is not a CIP-39 version 1 instruction: {error}")))?;
    let (clock, id) = (registry.options.clock.clone(), registry.stream_of(&sender, &action));
    let visit = registry.enter(id).await?;
    let execute = move || {
        let (executed, _visit) = (registry.execute(sender, &action), visit);
        // A new stream counts as used now, so that an older one is closed in its place.
        drop(id.and_then(|id| registry.visit(&id)));
        registry.close_surplus();
        Ok(executed)
    };
    clock.write(execute).await??;
    Ok(StatusCode::NO_CONTENT)
}
