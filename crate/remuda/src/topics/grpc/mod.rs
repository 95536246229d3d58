//! The gRPC-Web transport: generated tonic clients over `tonic-web-wasm-client`, with tokens and retry delays.

mod codec;
#[allow(clippy::all, reason = "generated")]
#[rustfmt::skip]
mod generated;
mod guard;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use futures_util::future::{FutureExt, LocalBoxFuture};
use futures_util::stream::{unfold, LocalBoxStream, StreamExt};
use remuda_streaming::bound::MAX_MESSAGE_BYTES;
use remuda_streaming::method::Method;
use remuda_streaming::{Bytes, GrpcCode, GrpcStatus, StreamRefused};
use remuda_topics::receiver::{CallFailure, StreamEnd};
use remuda_web::clock::{now_ms, sleep_until};
use remuda_web::dial::{Endpoint, PlainLoopback, Transport};
use remuda_web::network::Pause;
use remuda_web::topics::backend::{Backend, StreamPart};
use tonic::metadata::MetadataMap;
use tonic::{Request, Streaming};
use tonic_web_wasm_client::Client;

use crate::{Callback, Failure};
use generated::publish_service_client::PublishServiceClient;
use generated::query_service_client::QueryServiceClient;
use generated::subscription_service_client::SubscriptionServiceClient;
use guard::Guard;

/// The pause after a fresh token was rejected too, in milliseconds.
const REJECTED_TOKEN_DELAY_MS: u64 = 1_000;
/// The pause after an error that someone must fix, such as HTTP 404, in milliseconds.
const MISCONFIGURED_DELAY_MS: u64 = 5_000;

/// Returns the cached `authorization` header, or a new one if the argument is that header. It reports its own failures.
pub type TokenSource = Callback<Option<String>, Option<String>>;

/// A connection to one backend.
#[derive(Clone)]
pub struct GrpcBackend {
    endpoint: String,
    plain: PlainLoopback,
    metadata: MetadataMap,
    token: Option<TokenSource>,
    /// The earliest time for the next call of each method, by path.
    retry_at_ms: Rc<RefCell<BTreeMap<&'static str, u64>>>,
    /// The client's own pauses, by path. Unlike the backend's delays, they end with a network change.
    pauses: Rc<RefCell<BTreeMap<&'static str, Pause>>>,
}

/// The rest of a streaming response.
struct Subscription {
    messages: Streaming<Bytes>,
    guard: Guard,
}

impl Subscription {
    async fn next(mut self) -> Response {
        let message = self.messages.message().await.map_err(|_| self.guard.failure())?;
        Ok((message.ok_or(CallFailure::Status(GrpcStatus::default()))?, Some(self)))
    }
}

/// A message, and for a stream the messages after it.
type Response = Result<(Bytes, Option<Subscription>), CallFailure>;

impl GrpcBackend {
    /// Checks the URL now, because one that may not be dialled would be retried for ever.
    pub fn new(endpoint: &str, plain: PlainLoopback, token: Option<TokenSource>) -> Result<Self, Failure> {
        Endpoint::admit(endpoint, Transport::LongPoll, plain)
            .map_err(|refused| Failure::argument(&format!("`endpoint` cannot be used: {refused}")))?;
        Ok(Self {
            endpoint: endpoint.trim_end_matches('/').to_owned(),
            plain,
            metadata: MetadataMap::new(),
            token,
            retry_at_ms: Rc::default(),
            pauses: Rc::default(),
        })
    }

    /// Sets a header of every request. An error names the application's `option`.
    pub fn set_header(&mut self, header: &'static str, value: &str, option: &str) -> Result<(), Failure> {
        let Some(value) = value.trim().parse().ok().filter(|_| value.is_ascii()) else {
            return Err(Failure::argument(&format!("`{option}` is sent as a header. Use printable ASCII only.")));
        };
        self.metadata.insert(header, value);
        Ok(())
    }

    /// Makes a call up to its first message. A rejected token is replaced, and the call is replayed once.
    async fn start(&self, method: Method, message: Bytes) -> Response {
        if message.len() > MAX_MESSAGE_BYTES {
            let cause = format!("a request of {} bytes exceeds the limit of {MAX_MESSAGE_BYTES}", message.len());
            return Err(CallFailure::Status(GrpcStatus::new(GrpcCode::OutOfRange, cause)));
        }
        let pause = self.pauses.borrow().get(method.path()).copied();
        if let Some(pause) = pause {
            pause.wait().await;
        }
        let retry_at_ms = || self.retry_at_ms.borrow().get(method.path()).copied();
        while let Some(at_ms) = retry_at_ms().filter(|at_ms| *at_ms > now_ms()) {
            sleep_until(at_ms).await;
        }
        let token = self.token(None).await?;
        match self.send(method, message.clone(), token.as_deref()).await {
            Err(failure) if token.is_some() && failure.code() == GrpcCode::Unauthenticated => {
                self.send(method, message, self.token(token).await?.as_deref()).await
            }
            response => response,
        }
    }

    async fn token(&self, rejected: Option<String>) -> Result<Option<String>, CallFailure> {
        let Some(token) = &self.token else { return Ok(None) };
        token.call(rejected).await.map(Some).ok_or_else(no_token)
    }

    async fn send(&self, method: Method, message: Bytes, token: Option<&str>) -> Response {
        let mut request = Request::new(message);
        request.metadata_mut().clone_from(&self.metadata);
        if let Some(token) = token {
            request.metadata_mut().insert("authorization", token.parse().map_err(|_| no_token())?);
        }
        let url = format!("{}{}", self.endpoint, method.path());
        let endpoint = Endpoint::admit(&url, Transport::LongPoll, self.plain).map_err(|_| CallFailure::Unreachable)?;
        let guard = Guard::new(endpoint, method != Method::SubscribeStatic);
        let client = Client::new(self.endpoint.clone());
        let queries = |client| QueryServiceClient::new(client).max_decoding_message_size(MAX_MESSAGE_BYTES);
        let message = match method {
            Method::Query => guard.run(queries(client).query(request)).await?,
            Method::QueryNewest => guard.run(queries(client).query_newest(request)).await?,
            Method::Publish => guard.run(PublishServiceClient::new(client).publish(request)).await?,
            Method::SubscribeStatic => {
                let mut client = SubscriptionServiceClient::new(client).max_decoding_message_size(MAX_MESSAGE_BYTES);
                let messages = guard.run(client.subscribe_static(request)).await?;
                return Subscription { messages, guard }.next().await;
            }
        };
        Ok((message, None))
    }

    /// Delays the next call of `method` as `failure` requires.
    fn back_off(&self, method: Method, mut failure: CallFailure) -> CallFailure {
        let CallFailure::Status(status) = &mut failure else { return failure };
        let is_unauthenticated = status.code() == GrpcCode::Unauthenticated;
        if is_unauthenticated && self.token.is_some() {
            // This also makes the status retryable: the next token may be accepted.
            status.details.retry_after_ms.get_or_insert(REJECTED_TOKEN_DELAY_MS);
        }
        let is_misconfigured = is_unauthenticated
            || status.code() == GrpcCode::Unimplemented
            || (status.http_status.is_some() && !status.code().reopens());
        if let Some(delay_ms) = status.details.retry_after_ms {
            let mut times = self.retry_at_ms.borrow_mut();
            let at_ms = times.entry(method.path()).or_default();
            // The clock rounds down, so one more millisecond keeps the retry from being early.
            *at_ms = (*at_ms).max(now_ms() + delay_ms + 1);
        } else if is_misconfigured {
            self.pauses.borrow_mut().insert(method.path(), Pause::new(MISCONFIGURED_DELAY_MS));
        }
        failure
    }
}

fn no_token() -> CallFailure {
    CallFailure::Status(GrpcStatus::new(GrpcCode::Unauthenticated, "`authorization` returned no token".into()))
}

impl Backend for GrpcBackend {
    fn call(&self, method: Method, request: Bytes) -> LocalBoxFuture<'static, Result<Bytes, CallFailure>> {
        let backend = self.clone();
        async move {
            let response = backend.start(method, request).await;
            response.map(|(message, _)| message).map_err(|failure| backend.back_off(method, failure))
        }
        .boxed_local()
    }

    fn subscribe(&self, request: Bytes) -> LocalBoxStream<'static, StreamPart> {
        let (starter, backend) = (self.clone(), self.clone());
        let first = async move { starter.start(Method::SubscribeStatic, request).await }.boxed_local();
        let messages = unfold(Some(first), |next| async {
            Some(match next?.await {
                Ok((message, rest)) => (Ok(message), rest.map(|rest| rest.next().boxed_local())),
                Err(failure) => (Err(failure), None),
            })
        });
        let part = move |message: Result<Bytes, CallFailure>| match message
            .map_err(|failure| backend.back_off(Method::SubscribeStatic, failure))
        {
            Ok(message) => StreamPart::Message(message),
            Err(CallFailure::Status(status)) => StreamPart::End(StreamEnd::Status(status)),
            Err(CallFailure::Refused(refused)) => StreamPart::End(StreamEnd::Refused(refused)),
            Err(_) => StreamPart::End(StreamEnd::Refused(StreamRefused::NoStatus)),
        };
        messages.map(part).boxed_local()
    }
}
