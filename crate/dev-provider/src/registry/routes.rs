//! The registry's own routes, and dispatch to its streams.
//!
//! ```text
//! GET  /health                       200, or 503 when a stream has stopped taking records
//! GET  /registry                     { context, provider, providerKey, streams }; operator token
//! POST /instructions?sender=ADDRESS  one canonical CbqsInstructionV1; operator token
//! /streams/ID/cbqs, /snapshots/ID/…, /cbqs/broker-state?stream=ID
//! ```

use std::sync::Arc;

use axum::body::to_bytes;
use axum::extract::{Query, Request, State};
use axum::http::{header, HeaderMap, StatusCode, Uri};
use axum::routing::{get, post};
use axum::{Json, Router};
use remuda_registry::instruction::Instruction;
use remuda_wire::preimage::keccak256;
use remuda_wire::{Address, Canonical};
use serde_json::{json, Value};
use tower::{service_fn, ServiceExt};

use super::{Hosted, Problem, Registry};
use crate::chain::signing_context;
use crate::demo::bytes32;
use crate::http::StateQuery;
use crate::site::Site;

/// Above the largest instruction, a provider with eight endpoints.
const MAX_INSTRUCTION_BYTES: usize = 32 << 10;

impl Registry {
    /// All routes. Requests that name none of the registry's streams go to `other`.
    pub fn routes(self: &Arc<Self>, other: Router) -> Router {
        let registry = Arc::clone(self);
        let dispatch = move |request: Request| {
            registry.named_by(request.uri()).map_or_else(|| other.clone(), |hosted| hosted.routes).oneshot(request)
        };
        Router::new()
            .route("/health", get(health))
            .route("/registry", get(describe))
            .route("/instructions", post(submit))
            .with_state(Arc::clone(self))
            .layer(self.options.cors.clone())
            .fallback_service(service_fn(dispatch))
    }

    /// The stream that a request is for.
    pub fn site(&self, uri: &Uri) -> Option<Arc<Site>> {
        self.named_by(uri).map(|hosted| hosted.site)
    }

    fn named_by(&self, uri: &Uri) -> Option<Hosted> {
        let mut segments = uri.path().split('/').skip(1);
        let id = match segments.next()? {
            "streams" | "snapshots" => bytes32(segments.next()?),
            "cbqs" => bytes32(&Query::<StateQuery>::try_from_uri(uri).ok()?.stream),
            _ => return None,
        };
        self.find(&id.ok()?)
    }

    fn authenticate(&self, headers: &HeaderMap) -> Result<(), Problem> {
        let Some(token) = &self.options.operator_token else { return Ok(()) };
        let refuse = |message| Err(Problem::new(StatusCode::UNAUTHORIZED, "operator-token", message));
        match headers.get(header::AUTHORIZATION).and_then(|value| value.as_bytes().strip_prefix(b"Bearer ")) {
            // Comparing digests reveals nothing about the token through timing.
            Some(given) if keccak256(given) == keccak256(token.as_bytes()) => Ok(()),
            Some(_) => refuse("The operator token is wrong. Use the provider's REMUDA_OPERATOR_TOKEN."),
            None => refuse("The operator token is missing. Use the provider's REMUDA_OPERATOR_TOKEN."),
        }
    }
}

async fn health(State(registry): State<Arc<Registry>>) -> Result<Json<Value>, Problem> {
    if registry.root.has_failed() || registry.sites().iter().any(|site| site.exchange.broker.store().has_failed()) {
        let message = "A database write failed. Check the disk, then restart the provider.";
        return Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, "storage-failed", message));
    }
    Ok(Json(json!({ "status": "ok" })))
}

async fn describe(State(registry): State<Arc<Registry>>, headers: HeaderMap) -> Result<Json<Value>, Problem> {
    registry.authenticate(&headers)?;
    let streams: Vec<_> =
        registry.sites().iter().map(|site| site.exchange.broker.chain.stream_id().to_string()).collect();
    Ok(Json(json!({
        "context": hex::encode(signing_context(&registry.keys).to_bytes()),
        "provider": hex::encode(registry.keys.address("provider-account").0),
        "providerKey": registry.provider_key().to_string(),
        "streams": streams,
    })))
}

async fn submit(State(registry): State<Arc<Registry>>, request: Request) -> Result<StatusCode, Problem> {
    registry.authenticate(request.headers())?;
    // This type makes a browser ask before it sends, which protects demo mode from other sites.
    if request.headers().get(header::CONTENT_TYPE).is_none_or(|value| value != "application/octet-stream") {
        return Err(Problem::invalid("Send the instruction as application/octet-stream."));
    }
    let mut sender = Address::ZERO;
    let given = request.uri().query().and_then(|query| query.strip_prefix("sender=")).unwrap_or_default();
    hex::decode_to_slice(given, &mut sender.0).map_err(|_| Problem::invalid("`sender` must be 40 hex digits."))?;
    let too_large = |_| Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "too-large", "An instruction has at most 32 KiB.");
    let body = to_bytes(request.into_body(), MAX_INSTRUCTION_BYTES).await.map_err(too_large)?;
    let Instruction { action, .. } = Instruction::from_bytes(&body)
        .map_err(|error| Problem::invalid(format!("The body is not a CIP-39 version 1 instruction: {error}")))?;
    let clock = registry.options.clock.clone();
    clock.write(move || Ok(registry.execute(sender, &action))).await??;
    Ok(StatusCode::NO_CONTENT)
}
