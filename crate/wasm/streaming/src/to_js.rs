//! Topics, their progress, messages and outcomes as JavaScript gets them.

use js_sys::Array;
use remuda::topics::binding::failure_of;
use remuda::topics::{Dependency, Topics};
use remuda_client::Failure;
use remuda_streaming::{GrpcStatus, SequenceId, Topic};
use remuda_topics::engine::{CatchUp, ConnectionState, Processing, TopicEvent, TopicStatus};
use remuda_topics::position::consumer::Delivery;
use remuda_topics::position::message::MessageKind;
use remuda_topics::position::obligation::Obligation;
use remuda_topics::position::processor::Block;
use remuda_topics::receiver::{CallFailure, Cause, StreamEnd, Unfinished};
use remuda_wasm_js::object::{number, time_ms, Builder, ToJs};
use remuda_wasm_js::source::failure_event;
use remuda_wasm_js::thrown::{failure_object, thrown};
use remuda_web::clock::now_ms;
use wasm_bindgen::JsValue;

/// The `Error` to throw for a failure.
pub fn error(failure: Failure) -> JsValue {
    thrown(&failure)
}

/// A topic in hexadecimal, its kind first.
pub fn hexadecimal(topic: &Topic) -> String {
    hex::encode(topic.as_bytes())
}

/// A delivered message.
pub fn delivery(delivery: &Delivery) -> JsValue {
    let message = &delivery.message;
    let cursor = Builder::new()
        .with("databaseId", &delivery.cursor.database_id)
        .with("deliverySequence", &delivery.cursor.delivery_number.get())
        .build();
    Builder::new()
        .with("id", &message.stable_id)
        .with("group", &hexadecimal(&message.group))
        .with("kind", kind(message.kind))
        .with("content", &*message.content)
        .with_value("disappearsAtMs", &message.disappears_at_ms.map_or(JsValue::NULL, time_ms))
        .with_value("deliveryCursor", &cursor)
        .build()
}

const fn kind(kind: MessageKind) -> &'static str {
    match kind {
        MessageKind::Application => "application",
        MessageKind::MembershipChange => "membership-change",
    }
}

/// The status that every event carries.
pub fn status(topics: &Topics) -> JsValue {
    let status = topics.status();
    let summary = &status.summary;
    Builder::new()
        .with("state", state(status.connection))
        .with("storage", topics.storage_health())
        .with("generation", &status.generation)
        .with_value("topics", &number(summary.topics))
        .with_value("active", &number(summary.active))
        .with_value("complete", &number(summary.complete))
        .with_value("blocked", &number(summary.blocked))
        .with("isCaughtUp", &(status.connection.is_some() && summary.is_caught_up()))
        .with_value("failure", &topics.failure().map_or(JsValue::NULL, |failure| failure_object(&failure, now_ms())))
        .build()
}

const fn state(connection: Option<ConnectionState>) -> &'static str {
    match connection {
        None => "idle",
        Some(ConnectionState::Connecting) => "connecting",
        Some(ConnectionState::Connected) => "connected",
        Some(ConnectionState::Reconnecting) => "reconnecting",
        Some(ConnectionState::Failed) => "failed",
    }
}

/// Every topic of the scope.
pub fn catch_up(catch_up: &CatchUp, connection: Option<ConnectionState>) -> JsValue {
    let topics = catch_up.topics().iter().map(|(topic, status)| topic_status(topic, status));
    Builder::new()
        .with("generation", &catch_up.generation())
        .with("state", state(connection))
        .with_value("topics", &topics.collect::<Array>())
        .build()
}

fn topic_status(topic: &Topic, status: &TopicStatus) -> JsValue {
    let (processing, block) = match status.processing() {
        Processing::Pending => ("pending", JsValue::NULL),
        Processing::Complete => ("complete", JsValue::NULL),
        Processing::Blocked(on) => ("blocked", block(&on)),
    };
    members(topic, status)
        .with("registration", if status.target.is_some() { "active" } else { "pending" })
        .with("processing", processing)
        .with_value("block", &block)
        .build()
}

fn members(topic: &Topic, status: &TopicStatus) -> Builder {
    Builder::new()
        .with("topic", &hexadecimal(topic))
        .with("target", &status.target.map(|target| target.through().get()))
        .with("received", &status.received.sequence_id().get())
        .with("processed", &status.processed.map(|processed| processed.sequence_id().get()))
}

fn block(on: &Block) -> JsValue {
    let named = |on: &str| Builder::new().with("on", on);
    match on {
        Block::Identity(reference) => {
            named("identity").with("inbox", &hexadecimal(&reference.inbox)).with("at", &reference.at.get())
        }
        Block::GroupPrefix { group, through } => {
            named("group-prefix").with("group", &hexadecimal(group)).with("through", &through.get())
        }
        Block::MissingState => named("missing-state"),
        Block::Unsupported => named("unsupported"),
        Block::UnresolvedPointer => named("unresolved-pointer"),
    }
    .build()
}

/// An event of the engine.
pub fn event(topics: &Topics, event: &TopicEvent) -> JsValue {
    match event {
        TopicEvent::Messages => Builder::new().with("type", "messages").build(),
        TopicEvent::Progress => Builder::new().with("type", "progress").build(),
        TopicEvent::Rewound(topic, to) => {
            let rewound = Builder::new().with("type", "rewound").with("topic", &hexadecimal(topic));
            rewound.with("sequenceId", &to.get()).build()
        }
        TopicEvent::Cancelled { generation, topics } => {
            let cancelled = topics.iter().map(|(topic, status)| {
                members(topic, status).with("registration", "removed").with("processing", "cancelled").build()
            });
            let cancelled = Builder::new()
                .with("type", "cancelled")
                .with("generation", generation)
                .with_value("topics", &cancelled.collect::<Array>());
            cancelled.build()
        }
        TopicEvent::StreamEnded(StreamEnd::Status(status))
        | TopicEvent::StreamFailed(status)
        | TopicEvent::CallFailed(CallFailure::Status(status)) => {
            detailed_failure_event(&status.into(), grpc_details(status))
        }
        event => match failure_of(event) {
            Some(failure) => failure_event(&failure),
            None => Builder::new().with("type", "status").with_value("status", &status(topics)).build(),
        },
    }
}

/// A failure event whose `dependency` member names the rows that could not be fetched.
pub fn dependency_event(dependency: Dependency, failure: &CallFailure) -> JsValue {
    let named =
        Builder::new().with("topic", &hexadecimal(&dependency.topic)).with("through", &dependency.through.get());
    let details = match failure {
        CallFailure::Status(status) => grpc_details(status),
        _ => Builder::new(),
    };
    detailed_failure_event(&failure.into(), details.with_value("dependency", &named.build()))
}

/// An object whose `grpc` member has the decoded status.
fn grpc_details(status: &GrpcStatus) -> Builder {
    let grpc = Builder::new()
        .with("code", &status.code().name())
        .with("reason", &status.details.reason)
        .with_value("httpStatus", &status.http_status.map_or(JsValue::NULL, number))
        .with_value(
            "retryAfterMs",
            &status.details.retry_after_ms.map_or(JsValue::NULL, |ms| number(u32::try_from(ms).unwrap_or(u32::MAX))),
        )
        .build();
    Builder::new().with_value("grpc", &grpc)
}

fn detailed_failure_event(failure: &Failure, details: Builder) -> JsValue {
    let failure = js_sys::Object::from(failure_object(failure, now_ms()));
    let failure = js_sys::Object::assign(&failure, &js_sys::Object::from(details.build()));
    Builder::new().with("type", "failure").with_value("failure", &failure).build()
}

/// What a sync left; an empty list is success.
pub fn sync_outcome(left: &[Unfinished]) -> JsValue {
    left.iter().map(unfinished).collect::<Array>().into()
}

fn unfinished(left: &Unfinished) -> JsValue {
    let (cause, on) = match &left.cause {
        Cause::Deadline => ("deadline", JsValue::NULL),
        Cause::Cancelled => ("cancelled", JsValue::NULL),
        Cause::Refused => ("refused", JsValue::NULL),
        Cause::NoTarget => ("no-target", JsValue::NULL),
        Cause::Blocked(on) => ("blocked", block(on)),
    };
    let (target, received, processed, unresolved) = match &left.obligation {
        Some(Obligation::Unfinished { target, received, processed, unresolved }) => {
            let places = unresolved.iter().copied().map(SequenceId::get);
            let processed = processed.map(|processed| processed.sequence_id().get());
            (Some(target.through().get()), Some(received.sequence_id().get()), processed, places.collect())
        }
        Some(Obligation::Complete) | None => (None, None, None, Vec::new()),
    };
    Builder::new()
        .with("topic", &hexadecimal(&left.topic))
        .with("target", &target)
        .with("received", &received)
        .with("processed", &processed)
        .with_value("unresolved", &unresolved.iter().map(ToJs::to_js).collect::<Array>())
        .with("cause", cause)
        .with_value("block", &on)
        .build()
}
