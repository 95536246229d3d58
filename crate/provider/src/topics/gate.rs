//! Admission of a call: its token, its size and its user's limits. All are checked before the message is decoded.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use axum::extract::{Request as HttpRequest, State};
use axum::http::request::Parts;
use axum::http::{header, HeaderValue};
use axum::middleware::Next;
use axum::response::Response as HttpResponse;
use futures_util::StreamExt;
use prost::Message;
use remuda_broker::clock::Clock;
use remuda_streaming::bound::{MAX_MESSAGE_BYTES, MAX_STATIC_TOPICS};
use remuda_streaming::grpc_web::CONTENT_TYPE;
use remuda_streaming::method::Method;
use remuda_streaming::{proto, Bytes};
use sha2::{Digest, Sha256};
use tonic::{Code, Request, Response, Status};

use super::entry::Entry;
use super::log::ENVELOPE_OVERHEAD_BYTES;
use super::service::{Responses, Service};
use super::settings::Options;
use super::status;
use super::transport::{PublishService, QueryService, SubscriptionService};
use crate::admission::quota::{Rate, Slots};
use crate::admission::token::{Caller, Tokens};
use crate::admission::Refusals;

/// The flag and length in front of a message.
const HEADER_BYTES: usize = 5;
/// The most envelopes in one publish.
const MAX_ENVELOPES: usize = 1_000;
/// The largest request other than a publish. A subscription to 10,000 topics has half of it.
const MAX_READ_BYTES: usize = 1 << 20;
/// How long a client waits after it was refused a subscription.
const SUBSCRIPTION_RETRY_MS: u64 = 5_000;
/// A subscription is opened again at least this often.
const MAX_SUBSCRIPTION_MS: u64 = 86_400_000;

/// The service as its users reach it.
#[derive(Debug)]
pub(super) struct Gate {
    pub service: Service,
    tokens: Tokens,
    requests: Rate,
    bytes: Rate,
    slots: Arc<Slots>,
    pub admitted: AtomicU64,
    pub refusals: Refusals,
    clock: Clock,
}

/// Every request has its topics or envelopes in field 1. This counts them without allocating.
#[derive(Message)]
struct Items {
    #[prost(message, repeated, tag = "1")]
    items: Vec<()>,
}

/// Passes an admitted request on, with its [`Caller`].
pub(super) async fn admit(State(gate): State<Arc<Gate>>, request: HttpRequest, next: Next) -> HttpResponse {
    let (mut parts, body) = request.into_parts();
    let mut chunks = body.into_data_stream();
    match gate.check(&parts, &mut chunks).await {
        Ok((caller, frame)) => {
            gate.admitted.fetch_add(1, Ordering::Relaxed);
            parts.extensions.insert(caller);
            next.run(HttpRequest::from_parts(parts, Body::from(frame))).await
        }
        Err(status) => {
            discard(chunks).await;
            let mut response: HttpResponse = status.into_http();
            response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(CONTENT_TYPE));
            response
        }
    }
}

/// A browser that is still uploading when the connection closes sees a network error instead of the status.
async fn discard(mut chunks: BodyDataStream) {
    let mut bytes = 0;
    while let (Some(Ok(chunk)), true) = (chunks.next().await, bytes <= MAX_MESSAGE_BYTES) {
        bytes += chunk.len();
    }
}

/// Reads until `frame` has at least `length` bytes.
async fn fill(frame: &mut Vec<u8>, chunks: &mut BodyDataStream, length: usize) -> Result<(), Status> {
    while frame.len() < length {
        let chunk = chunks.next().await.ok_or_else(malformed)?;
        frame.extend_from_slice(&chunk.map_err(|_| Status::unavailable("the request was interrupted"))?);
    }
    Ok(())
}

fn caller_of<T>(request: &Request<T>) -> Result<&Caller, Status> {
    request.extensions().get().ok_or_else(|| Status::internal("the token was not checked"))
}

fn malformed() -> Status {
    Status::invalid_argument("the body must be one uncompressed message in binary gRPC-Web")
}

impl Gate {
    pub fn new(service: Service, Options { secrets, limits }: &Options, clock: Clock) -> anyhow::Result<Self> {
        Ok(Self {
            service,
            tokens: Tokens::new(secrets)?,
            requests: Rate::new(limits.requests_per_second),
            bytes: Rate::new(limits.bytes_per_second),
            slots: Arc::new(Slots::new(limits.subscriptions)),
            admitted: AtomicU64::new(0),
            refusals: Refusals::default(),
            clock,
        })
    }

    pub fn subscriptions(&self) -> u64 {
        self.slots.total()
    }

    /// Returns the caller and the request's one frame.
    async fn check(&self, head: &Parts, chunks: &mut BodyDataStream) -> Result<(Caller, Vec<u8>), Status> {
        let is_publish = head.uri.path() == Method::Publish.path();
        let (max_bytes, max_items) =
            if is_publish { (MAX_MESSAGE_BYTES, MAX_ENVELOPES) } else { (MAX_READ_BYTES, MAX_STATIC_TOPICS) };
        let authorization = head.headers.get(header::AUTHORIZATION).map(HeaderValue::as_bytes);
        let caller = self.tokens.verify(authorization, self.clock.now_ms());
        let caller = caller.map_err(|cause| self.refuse("token", Status::unauthenticated(cause)))?;
        self.spend(&self.requests, "calls", &caller, 1)?;

        let (mut frame, invalid) = (Vec::new(), |status| self.refuse("invalid", status));
        fill(&mut frame, chunks, HEADER_BYTES).await.map_err(invalid)?;
        let Some([0, declared @ ..]) = frame.first_chunk::<HEADER_BYTES>() else { return Err(invalid(malformed())) };
        let declared = u32::from_be_bytes(*declared);
        let Some(length) = usize::try_from(declared).ok().filter(|length| *length <= max_bytes) else {
            let message = format!("a request of {declared} bytes is larger than the limit of {max_bytes}");
            return Err(invalid(Status::out_of_range(message)));
        };
        if is_publish {
            self.spend(&self.bytes, "bytes", &caller, declared.into())?;
        }
        fill(&mut frame, chunks, HEADER_BYTES + length).await.map_err(invalid)?;

        let message = frame.get(HEADER_BYTES..).filter(|message| message.len() == length);
        let items = message.and_then(|message| Items::decode(message).ok()).ok_or_else(|| invalid(malformed()))?.items;
        if items.len() > max_items {
            let message = format!("at most {max_items} topics or envelopes, not {}", items.len());
            return Err(invalid(Status::invalid_argument(message)));
        }
        if is_publish {
            let overhead = u64::try_from(items.len()).unwrap_or(0) * ENVELOPE_OVERHEAD_BYTES;
            self.bytes.charge(&caller.user, overhead, self.clock.steady_ms());
        }
        Ok((caller, frame))
    }

    fn spend(&self, rate: &Rate, unit: &str, caller: &Caller, amount: u64) -> Result<(), Status> {
        let now_ms = self.clock.steady_ms();
        if let Some(delay_ms) = rate.delay_ms(&caller.user, now_ms) {
            let message = format!("the limit is {} {unit} per second for each user", rate.per_second);
            return Err(self.refuse("rate", status::exhausted("RATE_LIMITED", message, delay_ms)));
        }
        rate.charge(&caller.user, amount, now_ms);
        Ok(())
    }

    fn refuse(&self, reason: &'static str, status: Status) -> Status {
        self.refusals.count(reason);
        status
    }

    /// Counts a refusal of the service.
    fn respond<T>(&self, result: Result<T, Status>) -> Result<Response<T>, Status> {
        result.map(Response::new).map_err(|status| {
            let reason = match status.code() {
                Code::ResourceExhausted => "full",
                Code::Unavailable => "unavailable",
                _ => "invalid",
            };
            self.refuse(reason, status)
        })
    }
}

#[tonic::async_trait]
impl PublishService for Gate {
    async fn publish(
        &self,
        request: Request<proto::PublishRequest>,
    ) -> Result<Response<proto::PublishResponse>, Status> {
        let publisher = Bytes::copy_from_slice(&Sha256::digest(&caller_of(&request)?.user)[..16]);
        let check = move |envelope| Ok(Entry { publisher: publisher.clone(), ..Entry::strict(envelope)? });
        self.respond(self.service.publish(request.into_inner(), check).await)
    }
}

#[tonic::async_trait]
impl QueryService for Gate {
    async fn query(&self, request: Request<proto::QueryRequest>) -> Result<Response<proto::QueryResponse>, Status> {
        self.respond(self.service.query(request.into_inner()).await)
    }

    async fn query_newest(
        &self,
        request: Request<proto::QueryNewestRequest>,
    ) -> Result<Response<proto::QueryNewestResponse>, Status> {
        self.respond(self.service.query_newest(request.into_inner()).await)
    }
}

#[tonic::async_trait]
impl SubscriptionService for Gate {
    type SubscribeStaticStream = Responses;

    /// The stream ends with OK when its token expires. A client then opens it again with a new token.
    async fn subscribe_static(
        &self,
        request: Request<proto::SubscribeStaticRequest>,
    ) -> Result<Response<Responses>, Status> {
        let caller = caller_of(&request)?;
        let slot = self.slots.take(&caller.user).ok_or_else(|| {
            let message = format!("the limit is {} open subscriptions for each user", self.slots.per_user);
            self.refuse("subscriptions", status::exhausted("RATE_LIMITED", message, SUBSCRIPTION_RETRY_MS))
        })?;
        let (clock, expires_ms) = (self.clock.clone(), caller.expires_ms);
        let expiry = async move {
            let left_ms = expires_ms.saturating_sub(clock.now_ms()).min(MAX_SUBSCRIPTION_MS);
            clock.sleep(Duration::from_millis(left_ms)).await;
            drop(slot);
        };
        self.respond(self.service.subscribe(request.get_ref()).map(|responses| responses.take_until(expiry).boxed()))
    }
}
