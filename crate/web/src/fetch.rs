//! One HTTP exchange with bounds: what a peer can send is cut at a cap while it arrives, and time is limited.
//!
//! ```text
//! dialled ──▶ status ──▶ body, piece by piece ──▶ Ok(bytes)
//!    └────────────┴──────────────┴── silence or too many bytes: the request is aborted ──▶ Err
//! ```
//! Dropping the future aborts the request. Only [`post_to_site`] sends cookies or follows a redirect. Nothing is cached.

mod site;

use std::fmt;
use std::rc::Rc;

use gloo_net::http::{Headers, Request, RequestBuilder, Response};
use js_sys::Uint8Array;
use remuda_session::upload_ms;
use remuda_wire::claim::CLAIM_HEADER;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::JsFuture;
use web_sys::{
    AbortController, ReadableStreamDefaultReader, ReferrerPolicy, RequestCache, RequestCredentials, RequestRedirect,
    ResponseType,
};

pub use self::site::{post_to_site, SiteAnswer};
use crate::clock::sleep_until;
use crate::dial::Endpoint;
use crate::network::{self, Watchdog};
use crate::script::{fault_message, fault_name, member};

/// What bodies of requests are, and responses should be (CIP-39 §13).
const OCTETS: &str = "application/octet-stream";

/// How much one exchange may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExchangeLimits {
    /// Bytes of the response's body.
    pub max_body_bytes: usize,
    /// Milliseconds of silence. A response that keeps arriving never times out.
    pub timeout_ms: u64,
}

impl Default for ExchangeLimits {
    /// 16 MiB, and a minute of silence.
    fn default() -> Self {
        Self { max_body_bytes: 16 * 1024 * 1024, timeout_ms: 60_000 }
    }
}

/// Why there is no response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HttpFault {
    /// No connection, or it broke. A browser does not say whether the host, its certificate, its CORS headers or a
    /// redirect were the reason.
    Offline,
    /// A status other than 2xx.
    Http {
        /// The status.
        status: u16,
    },
    /// A web page in place of the protocol's response, as from a proxy or a captive portal.
    Page {
        /// Its status.
        status: u16,
    },
    /// The body is longer than the limit; no more of it was kept.
    BodyTooLarge,
    /// The response came from somewhere else: through a service worker, which need not keep to the request's mode.
    Redirected,
    /// The request was cancelled.
    Aborted,
    /// It took longer than the limit.
    Timeout,
    /// What the browser threw, in its words.
    Other(String),
}

impl fmt::Display for HttpFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Offline => f.write_str("the host cannot be reached, or refuses this page"),
            Self::Http { status } => write!(f, "the host answered with status {status}"),
            Self::Page { status } => write!(f, "a proxy or captive portal answered with a web page (status {status})"),
            Self::BodyTooLarge => f.write_str("the response is longer than the limit"),
            Self::Redirected => f.write_str("the response was redirected"),
            Self::Aborted => f.write_str("the request was aborted"),
            Self::Timeout => f.write_str("the request took too long"),
            Self::Other(words) => write!(f, "the request failed: {words}"),
        }
    }
}

impl std::error::Error for HttpFault {}

/// Posts `body` as octets and returns the response body. `on_progress` is called as its parts arrive.
///
/// # Errors
/// [`HttpFault`].
pub async fn post(
    endpoint: &Endpoint,
    body: &[u8],
    limits: ExchangeLimits,
    on_progress: &dyn Fn(),
) -> Result<Vec<u8>, HttpFault> {
    Ok(exchange(endpoint, Some(Upload::new(OCTETS, [], body)?), &[], limits, on_progress).await?.0.body)
}

/// Refuses an empty or textual body. No protocol here has one, so it is not the peer's and must not be held against it.
///
/// # Errors
/// [`HttpFault::Page`].
pub fn binary(body: Vec<u8>) -> Result<Vec<u8>, HttpFault> {
    let text = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&body);
    let is_printable = |byte: &u8| !byte.is_ascii_control() || byte.is_ascii_whitespace();
    if text.first().is_none_or(u8::is_ascii) && text.iter().take(512).all(is_printable) {
        return Err(HttpFault::Page { status: 200 });
    }
    Ok(body)
}

/// What a host answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// The status: 2xx, or one of those that were asked for.
    pub status: u16,
    /// The body.
    pub body: Vec<u8>,
}

/// Posts `body` of this media type to a host whose refusals of the statuses `refusals` have a body that says more.
///
/// # Errors
/// [`HttpFault`].
pub async fn ask(
    endpoint: &Endpoint,
    media_type: &str,
    authorization: Option<&str>,
    body: &[u8],
    refusals: &[u16],
    limits: ExchangeLimits,
) -> Result<Answer, HttpFault> {
    let upload = Upload::new(media_type, authorization.map(|value| ("authorization", value)), body)?;
    let (Answer { status, body }, _) = exchange(endpoint, Some(upload), refusals, limits, &|| ()).await?;
    Ok(Answer { status, body: binary(body).map_err(|_| HttpFault::Page { status })? })
}

/// Gets the body at `endpoint`.
///
/// # Errors
/// [`HttpFault`].
pub async fn get(endpoint: &Endpoint, limits: ExchangeLimits) -> Result<Vec<u8>, HttpFault> {
    Ok(exchange(endpoint, None, &[], limits, &|| ()).await?.0.body)
}

/// As [`get`], with the time in the `remuda-time` header.
pub(crate) async fn get_timed(
    endpoint: &Endpoint,
    limits: ExchangeLimits,
) -> Result<(Vec<u8>, Option<u64>), HttpFault> {
    let (answer, headers) = exchange(endpoint, None, &[], limits, &|| ()).await?;
    Ok((answer.body, headers.get("remuda-time").and_then(|time| time.parse().ok())))
}

/// Posts a signed request to the provider's store. Returns the response body, and the provider's claim if it sent one.
/// Common firewall rules refuse a body without a type. `text/plain` needs no CORS preflight.
///
/// # Errors
/// [`HttpFault`].
pub async fn post_to_store(
    endpoint: &Endpoint,
    body: &[u8],
    accept: Option<&str>,
    limits: ExchangeLimits,
) -> Result<(Vec<u8>, Option<String>), HttpFault> {
    let upload = Upload::new("text/plain", accept.map(|media_type| ("accept", media_type)), body)?;
    let (answer, headers) = exchange(endpoint, Some(upload), &[], limits, &|| ()).await?;
    Ok((answer.body, headers.get(CLAIM_HEADER)))
}

/// The headers and body of a POST.
pub struct Upload {
    headers: Headers,
    body: Uint8Array,
    allowance_ms: u64,
}

impl Upload {
    /// The headers and body of a request that a library built.
    pub fn from_parts(headers: web_sys::Headers, body: Uint8Array) -> Self {
        let allowance_ms = upload_ms(usize::try_from(body.length()).unwrap_or(usize::MAX));
        Self { headers: Headers::from_raw(headers), body, allowance_ms }
    }

    pub(crate) fn new<'a>(
        media_type: &'a str,
        more_headers: impl IntoIterator<Item = (&'a str, &'a str)>,
        body: &[u8],
    ) -> Result<Self, HttpFault> {
        // gloo-net's own setter throws on an invalid value instead of returning an error.
        let headers = Headers::new().into_raw();
        for (name, value) in [("content-type", media_type)].into_iter().chain(more_headers) {
            headers.set(name, value).map_err(|thrown| other(&thrown))?;
        }
        // A copy: memory may grow, and move, while the browser still reads.
        Ok(Self {
            headers: Headers::from_raw(headers),
            body: Uint8Array::from(body),
            allowance_ms: upload_ms(body.len()),
        })
    }
}

async fn exchange(
    endpoint: &Endpoint,
    upload: Option<Upload>,
    refusals: &[u16],
    limits: ExchangeLimits,
    on_progress: &dyn Fn(),
) -> Result<(Answer, Headers), HttpFault> {
    let mut answer = OpenAnswer::to(endpoint, upload, limits.timeout_ms).await?;
    let status = answer.status();
    if !answer.response.ok() && !refusals.contains(&status) {
        let is_page = answer.header("content-type").is_some_and(|media_type| media_type.starts_with("text/html"));
        return Err(if is_page { HttpFault::Page { status } } else { HttpFault::Http { status } });
    }
    let body = answer.read(limits.max_body_bytes, on_progress).await?;
    Ok((Answer { status, body }, answer.response.headers()))
}

/// An answer whose body is read piece by piece. Dropped before its end, it aborts the request.
pub struct OpenAnswer {
    response: Response,
    reader: Option<ReadableStreamDefaultReader>,
    attempt: Attempt,
    timeout_ms: u64,
}

impl OpenAnswer {
    /// Sends a request once any `Retry-After` of its host has passed, and waits for the response head.
    pub async fn to(endpoint: &Endpoint, upload: Option<Upload>, timeout_ms: u64) -> Result<Self, HttpFault> {
        while let Some(at_ms) = network::retry_at_ms(endpoint) {
            sleep_until(at_ms).await;
        }
        let attempt = Attempt::new(timeout_ms.saturating_add(upload.as_ref().map_or(0, |it| it.allowance_ms)))?;
        let response = attempt.send(endpoint, upload).await.map_err(|error| attempt.failure(error))?;
        if response.redirected() || response.type_() == ResponseType::Opaqueredirect {
            return Err(HttpFault::Redirected);
        }
        if let Some(header) = response.headers().get("retry-after").filter(|_| !response.ok()) {
            network::retry_after(endpoint, &header, response.headers().get("date").as_deref());
        }
        Ok(Self::new(response, attempt, timeout_ms))
    }

    fn new(response: Response, attempt: Attempt, timeout_ms: u64) -> Self {
        let reader = response.body().map(|stream| stream.get_reader().unchecked_into());
        Self { response, reader, attempt, timeout_ms }
    }

    async fn read(&mut self, max_bytes: usize, on_progress: &dyn Fn()) -> Result<Vec<u8>, HttpFault> {
        let declared = self.header("content-length").and_then(|length| length.parse::<usize>().ok());
        if declared.is_some_and(|length| length > max_bytes) {
            return Err(HttpFault::BodyTooLarge);
        }
        let mut body = Vec::new();
        while let Some(piece) = self.next_piece().await? {
            let length = usize::try_from(piece.length()).unwrap_or(usize::MAX);
            if length > max_bytes.saturating_sub(body.len()) {
                return Err(HttpFault::BodyTooLarge);
            }
            body.extend_from_slice(&piece.to_vec());
            on_progress();
        }
        Ok(body)
    }

    /// Aborts the request from outside, while a read is pending.
    pub fn controller(&self) -> AbortController {
        self.attempt.controller.clone()
    }

    /// Its status.
    pub fn status(&self) -> u16 {
        self.response.status()
    }

    /// One of its headers, where the page may read it.
    pub fn header(&self, name: &str) -> Option<String> {
        self.response.headers().get(name)
    }

    /// The next bytes as they come; `None` at the end.
    pub async fn next_piece(&mut self) -> Result<Option<Uint8Array>, HttpFault> {
        self.attempt.watchdog.reset(Some(self.timeout_ms));
        let step = match &self.reader {
            Some(reader) => JsFuture::from(reader.read()).await,
            None => Ok(JsValue::UNDEFINED),
        };
        let step = step.map_err(|thrown| self.attempt.fault(&fault_name(&thrown), &fault_message(&thrown)))?;
        if self.reader.is_none() || member(&step, "done").is_truthy() {
            self.attempt.finished = true;
            return Ok(None);
        }
        let piece = member(&step, "value").dyn_into();
        piece.map(Some).map_err(|_| HttpFault::Other("the response body is not a stream of bytes".to_owned()))
    }
}

/// One request and what can end it early. Dropped unfinished, it aborts the request.
struct Attempt {
    controller: AbortController,
    finished: bool,
    watchdog: Rc<Watchdog>,
}

impl Attempt {
    fn new(timeout_ms: u64) -> Result<Self, HttpFault> {
        let controller = AbortController::new().map_err(|thrown| other(&thrown))?;
        let expired = controller.clone();
        Ok(Self {
            controller,
            finished: false,
            watchdog: Watchdog::start(timeout_ms, Rc::new(move || expired.abort())),
        })
    }

    async fn send(&self, endpoint: &Endpoint, upload: Option<Upload>) -> Result<Response, gloo_net::Error> {
        let configure = |request: RequestBuilder| {
            request
                .redirect(RequestRedirect::Error)
                .credentials(RequestCredentials::Omit)
                .referrer_policy(ReferrerPolicy::NoReferrer)
                .abort_signal(Some(&self.controller.signal()))
        };
        let request = match upload {
            Some(upload) => configure(Request::post(endpoint.as_str())).headers(upload.headers).body(upload.body),
            // No browser caches a POST, and with this mode Chromium would repeat its preflight every time.
            None => configure(Request::get(endpoint.as_str())).cache(RequestCache::NoStore).build(),
        };
        request?.send().await
    }

    fn failure(&self, error: gloo_net::Error) -> HttpFault {
        match error {
            gloo_net::Error::JsError(error) => self.fault(&error.name, &error.message),
            error => HttpFault::Other(error.to_string()),
        }
    }

    fn fault(&self, name: &str, message: &str) -> HttpFault {
        match name {
            // Only the watchdog aborts a request that is still awaited.
            _ if self.controller.signal().aborted() => HttpFault::Timeout,
            // What fetch throws for all that has to do with the network.
            "TypeError" => HttpFault::Offline,
            "AbortError" => HttpFault::Aborted,
            _ => HttpFault::Other(format!("{name}: {message}")),
        }
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        if !self.finished {
            self.controller.abort();
        }
    }
}

fn other(thrown: &JsValue) -> HttpFault {
    HttpFault::Other(format!("{}: {}", fault_name(thrown), fault_message(thrown)))
}
