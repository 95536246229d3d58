use remuda_provider::topics::settings::TopicLimits;
use remuda_streaming::grpc_web::request_body;
use remuda_streaming::method::Method;
use remuda_streaming::GrpcCode;
use serde_json::json;
use tokio::time::{sleep, Duration, Instant};

use super::backend::{jwt, text, token, Backend, SECRETS, START_S};

#[tokio::test(start_paused = true)]
async fn every_method_needs_a_current_token_of_either_secret() {
    let mut backend = Backend::new(TopicLimits::DEFAULT);
    let (hs256, claims) =
        (json!({ "alg": "HS256" }), json!({ "sub": "a", "aud": "remuda-topics", "exp": START_S + 9 }));
    let with = |name: &str, value| {
        let mut claims = claims.clone();
        claims[name] = value;
        Some(jwt(&hs256, &claims, SECRETS[0]))
    };
    let refused = [
        (None, "missing"),
        (Some(SECRETS[0].to_owned()), "Bearer"),
        (Some(format!("Bearer {}", SECRETS[0])), "not an HS256 JWT"),
        (Some(jwt(&hs256, &claims, "another secret")), "not signed"),
        (Some(jwt(&json!({ "alg": "none" }), &claims, SECRETS[0])), "not an HS256 JWT"),
        (with("aud", json!("another service")), "audience"),
        (with("aud", json!(null)), "audience"),
        (with("exp", json!(null)), "`exp`"),
        (with("exp", json!(START_S)), "expired"),
        (with("nbf", json!(START_S + 1)), "not valid yet"),
        (with("sub", json!("")), "`sub`"),
    ];
    for (authorization, cause) in refused {
        backend.authorization = authorization;
        for method in [Method::Publish, Method::Query, Method::QueryNewest, Method::SubscribeStatic] {
            let status = backend.call_raw(method, request_body(&[]).unwrap()).await.unwrap_err();
            assert_eq!(status.code(), GrpcCode::Unauthenticated, "{cause}");
            assert!(status.message.contains(cause), "{}", status.message);
        }
    }
    for secret in SECRETS {
        backend.authorization = Some(jwt(&hs256, &claims, secret));
        backend.publish([text(1, secret)]).await.unwrap();
    }
    let report = backend.topics.report();
    assert_eq!((report.requests, report.published, report.refusals), (2, 2, vec![("token", 44)]));
}

#[tokio::test(start_paused = true)]
async fn a_subscription_ends_with_its_token_and_frees_its_slot() {
    let mut backend = Backend::new(TopicLimits { subscriptions: 2, ..TopicLimits::DEFAULT });
    let kept = backend.subscribe(1).await.unwrap();
    backend.authorization = Some(token("alice", 10));
    let (mut expiring, start) = (backend.subscribe(1).await.unwrap(), Instant::now());
    let refusal = backend.subscribe(1).await.unwrap_err();
    assert!(refusal.code() == GrpcCode::ResourceExhausted && refusal.is_retryable(), "{refusal:?}");
    backend.authorization = Some(token("bob", 60));
    drop(backend.subscribe(1).await.unwrap());

    assert_eq!(expiring.next().await.unwrap_err().code(), GrpcCode::Ok);
    assert_eq!((start.elapsed().as_secs(), backend.topics.report().subscriptions), (10, 1));
    drop(kept);
    assert_eq!(backend.topics.report().subscriptions, 0);
}

#[tokio::test(start_paused = true)]
async fn a_user_over_a_rate_is_told_when_to_retry_and_delays_nobody_else() {
    let mut backend = Backend::new(TopicLimits { requests_per_second: 1, ..TopicLimits::DEFAULT });
    for _ in 0..=30 {
        backend.query(1).await.unwrap();
    }
    let refusal = backend.query(1).await.unwrap_err();
    assert_eq!(
        (refusal.details.reason.as_deref(), refusal.details.retry_after_ms),
        (Some("RATE_LIMITED"), Some(1_000))
    );
    backend.authorization = Some(token("bob", 60));
    backend.query(1).await.unwrap();

    let backend = Backend::new(TopicLimits { bytes_per_second: 1_000, ..TopicLimits::DEFAULT });
    backend.publish([text(1, &"x".repeat(40_000))]).await.unwrap();
    let delay_ms = backend.publish([text(1, "next")]).await.unwrap_err().details.retry_after_ms.unwrap();
    assert!((10_000..11_000).contains(&delay_ms), "{delay_ms}");
    assert_eq!(backend.query(1).await.unwrap().len(), 1, "reads continue");
    sleep(Duration::from_millis(delay_ms)).await;
    backend.publish([text(1, "next")]).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn sizes_and_counts_are_checked_before_a_message_is_decoded() {
    let backend = Backend::new(TopicLimits::DEFAULT);
    let items = |count: usize| request_body(&[0x0a, 0].repeat(count)).unwrap();
    for (method, body, code, cause) in [
        (Method::Publish, vec![0, 0xff, 0xff, 0xff, 0xff], GrpcCode::OutOfRange, "larger than"),
        (Method::Query, vec![0, 0, 0x20, 0, 0], GrpcCode::OutOfRange, "larger than"),
        (Method::Publish, vec![], GrpcCode::InvalidArgument, "one uncompressed message"),
        (Method::Publish, vec![1, 0, 0, 0, 0], GrpcCode::InvalidArgument, "one uncompressed message"),
        (Method::Publish, vec![0, 0, 0, 0, 9, 1], GrpcCode::InvalidArgument, "one uncompressed message"),
        (Method::Publish, items(1_001), GrpcCode::InvalidArgument, "at most 1000"),
        (Method::SubscribeStatic, items(10_001), GrpcCode::InvalidArgument, "at most 10000"),
    ] {
        let status = backend.call_raw(method, body).await.unwrap_err();
        assert!(status.code() == code && status.message.contains(cause), "{status:?}");
    }
}
