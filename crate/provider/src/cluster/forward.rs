//! Passing a request or a WebSocket to another node. Clients refuse redirects.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{anyhow, Result};
use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::http::{header, Method, StatusCode, Version};
use axum::response::Response;
use futures_util::{stream, FutureExt, StreamExt};
use hyper::upgrade::OnUpgrade;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};

use super::owners::Route;
use super::peers::PeerKey;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const DELETION_GRACE: Duration = Duration::from_secs(5);
/// Shorter than the time after which a node closes a silent connection.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);
/// Failures are logged at most this often, because waiting requests are tried again.
const LOG_EVERY: Duration = Duration::from_secs(10);

/// A request without a response.
#[derive(Debug)]
pub(super) struct Unanswered {
    pub cause: anyhow::Error,
    /// Whether the owner may have performed it.
    pub was_sent: bool,
}

pub(super) struct Forwarder {
    client: Client<HttpsConnector<HttpConnector>, Body>,
    logged_at: Mutex<Option<Instant>>,
}

impl Forwarder {
    pub fn new(key: &PeerKey) -> Result<Self> {
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
        let tls = HttpsConnectorBuilder::new().with_tls_config(key.client_config()?).https_only().enable_http1();
        let mut builder = Client::builder(TokioExecutor::new());
        builder.pool_timer(TokioTimer::new()).pool_idle_timeout(IDLE_TIMEOUT);
        Ok(Self { client: builder.build(tls.wrap_connector(tcp)), logged_at: Mutex::default() })
    }

    pub fn log(&self, address: &str, cause: &anyhow::Error) {
        let mut logged_at = self.logged_at.lock().unwrap_or_else(PoisonError::into_inner);
        if logged_at.is_none_or(|at| at.elapsed() >= LOG_EVERY) {
            *logged_at = Some(Instant::now());
            tracing::warn!(
                "the node at {address} did not answer: {cause:#}. If it is running, check its --peer-listen."
            );
        }
    }

    /// Fails for a node that is frozen. Without the database, no lease would end a request to it.
    pub async fn check(&self, route: &Route) -> Result<()> {
        let answer = self.client.get(format!("https://{}/alive", route.address).parse()?);
        Ok(tokio::time::timeout(CONNECT_TIMEOUT, answer).await?.map(drop)?)
    }

    /// The request, its response and an upgraded connection all end with the owner's lease.
    pub async fn send(&self, route: Route, mut request: Request) -> Result<Response, Unanswered> {
        let path = request.uri().path_and_query().map_or("/", |path| path.as_str());
        let uri = format!("https://{}{path}", route.address).parse();
        *request.uri_mut() = uri.map_err(|error| Unanswered { cause: anyhow::Error::new(error), was_sent: false })?;
        *request.version_mut() = Version::HTTP_11;
        let upgrade = request.extensions_mut().remove::<OnUpgrade>();
        if upgrade.is_none() {
            request.headers_mut().remove(header::CONNECTION);
        }
        // Deleting a stream ends its lease before the owner answers.
        let grace = if request.method() == Method::DELETE { DELETION_GRACE } else { Duration::ZERO };
        let ended = route.clone().ended().then(|()| tokio::time::sleep(grace));
        let mut response = tokio::select! {
            answer = self.client.request(request) => {
                answer.map_err(|error| Unanswered { was_sent: !error.is_connect(), cause: error.into() })?
            }
            () = ended => return Err(Unanswered { cause: anyhow!("its lease ended"), was_sent: true }),
        };
        if let Some(client) = upgrade.filter(|_| response.status() == StatusCode::SWITCHING_PROTOCOLS) {
            tokio::spawn(tunnel(client, hyper::upgrade::on(&mut response), route));
            return Ok(response.map(|_| Body::empty()));
        }
        response.headers_mut().remove(header::CONNECTION);
        Ok(response.map(|body| until_ended(Body::new(body), route)))
    }
}

/// A body that is cut short ends with an error, so that the client does not take it for complete.
fn until_ended(body: Body, route: Route) -> Body {
    if body.is_end_stream() {
        return body;
    }
    let chunks = body.into_data_stream().take_until(Box::pin(route.ended()));
    Body::from_stream(stream::unfold(Some(chunks), async |chunks| {
        let mut chunks = chunks?;
        match chunks.next().await {
            Some(chunk) => Some((chunk, Some(chunks))),
            None => chunks.take_result().map(|()| (Err(axum::Error::new("the owner's lease ended")), None)),
        }
    }))
}

async fn tunnel(client: OnUpgrade, owner: OnUpgrade, route: Route) {
    let copy = async {
        let (client, owner) = tokio::try_join!(client, owner)?;
        anyhow::Ok(tokio::io::copy_bidirectional(&mut TokioIo::new(client), &mut TokioIo::new(owner)).await?)
    };
    tokio::select! {
        copied = copy => tracing::debug!("a forwarded connection ended: {copied:?}"),
        () = route.ended() => {}
    }
}
