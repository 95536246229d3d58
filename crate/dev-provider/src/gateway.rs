//! The first stop of every HTTP request. It applies the faults of the link, and offers a way around them.
//!
//! Below [`DIRECT`], a client reaches an application's stream without lies or faults of the link.
//! The test kit's `write` goes that way, so that it can append while the application is offline.

use std::convert::Infallible;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::{Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::Router;
use remuda_provider::http::{cors, stream_routes};
use remuda_provider::registry::stream_named_by;
use remuda_provider::stream::Endpoint;
use remuda_wire::bound::MAX_WIRE_FRAME_BYTES;
use tower::{service_fn, Layer, ServiceExt};

use crate::site::Site;
use crate::wrapper::Wrapper;

/// The prefix of the direct routes.
pub const DIRECT: &str = "/demo/direct";

/// The WebSocket route of a stream at a path.
type Sockets = fn(Arc<dyn Endpoint>, &str) -> Router;

#[derive(Clone)]
struct Gateway {
    site: Arc<Site>,
    routes: Router,
    sockets: Sockets,
}

/// Puts the gateway before all `routes`. Without `control` there are no faults, and so there is no gateway.
pub fn before(routes: Router, site: Arc<Site>, sockets: Sockets, control: bool) -> Router {
    if !control {
        return routes;
    }
    let gateway = Gateway { site, routes, sockets };
    let direct: Router = Router::new().fallback(answer_directly).with_state(gateway.clone());
    Router::new().nest_service(DIRECT, direct).fallback(answer).with_state(gateway)
}

/// The direct endpoint of the application's stream that `uri` names. `uri` lacks the prefix.
pub fn direct_endpoint(site: &Site, uri: &Uri) -> Option<Arc<dyn Endpoint>> {
    let id = stream_named_by(uri)?;
    let address = format!("{}{DIRECT}/streams/{id}", site.address);
    Some(Arc::new(Wrapper::new(site.hosted.wrapper(&id)?.served().direct(address))))
}

async fn answer_directly(State(gateway): State<Gateway>, request: Request) -> Result<Response, Infallible> {
    let is_stream_route = !request.uri().path().starts_with("/admin/");
    let Some(endpoint) = direct_endpoint(&gateway.site, request.uri()).filter(|_| is_stream_route) else {
        return gateway.routes.oneshot(request).await;
    };
    let path = format!("/streams/{}/cbqs", endpoint.exchange().env.stream_id());
    let routes = stream_routes(Arc::clone(&endpoint), &path).merge((gateway.sockets)(endpoint, &path));
    routes.layer(DefaultBodyLimit::max(MAX_WIRE_FRAME_BYTES)).oneshot(request).await
}

async fn answer(State(gateway): State<Gateway>, request: Request) -> Result<Response, Infallible> {
    let Gateway { site, routes, .. } = gateway;
    if request.method() == Method::OPTIONS || !crosses_link(&request) {
        return routes.oneshot(request).await;
    }
    let mut head = Request::new(Body::empty());
    head.headers_mut().clone_from(request.headers());
    if site.faults.blocks_client() {
        return refuse(head, "offline").await;
    }
    let mut cuts = site.faults.cuts();
    let answered = async {
        // The wrapper delays the frames of both transports.
        if !request.uri().path().ends_with("/cbqs") {
            site.faults.wait(&site.exchange.env.clock).await;
        }
        routes.oneshot(request).await
    };
    tokio::select! {
        biased;
        response = answered => response,
        _ = cuts.changed() => refuse(head, "cut").await,
    }
}

/// Whether a request is for the broker. The registry stands in for the chain, whose node has faults of its own.
fn crosses_link(request: &Request) -> bool {
    match request.uri().path() {
        "/cbqs" | "/admin/changes" | "/admin/lane-heads" => true,
        "/cbqs/broker-state" => false,
        path => !path.starts_with("/admin/") && stream_named_by(request.uri()).is_some(),
    }
}

/// Answers 503, in a form that the requesting page may read.
async fn refuse(head: Request, reason: &'static str) -> Result<Response, Infallible> {
    let unavailable =
        service_fn(|_: Request| async move { Ok((StatusCode::SERVICE_UNAVAILABLE, reason).into_response()) });
    cors().layer(unavailable).oneshot(head).await
}
