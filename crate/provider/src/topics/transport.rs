//! gRPC-Web and CORS around an implementation of the three services.

use std::sync::Arc;
use std::time::Duration;

use axum::http::{header, HeaderName, Method};
use axum::Router;
use remuda_streaming::bound::MAX_MESSAGE_BYTES;
use remuda_streaming::grpc_web::REQUEST_HEADERS;
use tonic::service::Routes;
use tonic_web::GrpcWebLayer;
use tower_http::cors::{AllowOrigin, CorsLayer};

pub use self::generated::publish_service_server::PublishService;
use self::generated::publish_service_server::PublishServiceServer;
pub use self::generated::query_service_server::QueryService;
use self::generated::query_service_server::QueryServiceServer;
pub use self::generated::subscription_service_server::SubscriptionService;
use self::generated::subscription_service_server::SubscriptionServiceServer;

#[allow(missing_docs, clippy::as_conversions, reason = "generated")]
mod generated {
    include!("generated.rs");
}

/// Headers that a page may read from a response (STR-055).
const EXPOSED: [&str; 3] = ["grpc-status", "grpc-message", "grpc-status-details-bin"];

/// The routes of the three services, without a fallback.
pub fn routes<S: PublishService + QueryService + SubscriptionService>(services: &Arc<S>) -> Router {
    let subscriptions = SubscriptionServiceServer::from_arc(Arc::clone(services));
    let queries = QueryServiceServer::from_arc(Arc::clone(services));
    let publications = PublishServiceServer::from_arc(Arc::clone(services));
    Routes::new(subscriptions.max_decoding_message_size(MAX_MESSAGE_BYTES))
        .add_service(queries.max_decoding_message_size(MAX_MESSAGE_BYTES))
        .add_service(publications.max_decoding_message_size(MAX_MESSAGE_BYTES))
        .into_axum_router()
        .reset_fallback()
        .layer(GrpcWebLayer::new())
}

/// Lets pages of `origins` call the services.
pub fn cors(origins: impl Into<AllowOrigin>) -> CorsLayer {
    CorsLayer::new()
        .allow_origin(origins)
        .allow_methods([Method::POST])
        .allow_headers(REQUEST_HEADERS.map(HeaderName::from_static))
        .expose_headers(
            EXPOSED.map(HeaderName::from_static).into_iter().chain([header::CONTENT_TYPE]).collect::<Vec<_>>(),
        )
        .max_age(Duration::from_secs(86_400))
}
