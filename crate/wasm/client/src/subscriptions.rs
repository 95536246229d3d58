//! The subscriptions of a status. An unchanged one stays the same object, so that the worker passes on only the changes.

use js_sys::Array;
use remuda_client::{Engine, Subscription, SubscriptionSpec, SubscriptionState};
use remuda_position::{Boundary, PositionKey};
use remuda_verify::retention::JustifiedRefusal;
use wasm_bindgen::JsValue;

use crate::object::{number, Builder, ToJs};
use crate::thrown::{failure_object, with_evidence};
use crate::to_js::boundary;

/// The parts of a subscription's status that can change while it has no failure.
#[derive(PartialEq, Eq)]
struct Progress {
    state: &'static str,
    boundary: Boundary,
    waiting: usize,
    verified: (u64, u64),
    watermark: Option<u64>,
    caught_up: Option<bool>,
}

impl Progress {
    fn of(subscription: &Subscription) -> Self {
        let state = match subscription.state() {
            SubscriptionState::Opening => "opening",
            SubscriptionState::Live if subscription.is_stalled() => "stalled",
            SubscriptionState::Live => "live",
            SubscriptionState::Due { attempt: 0, .. } => "opening",
            SubscriptionState::Due { .. } => "re-entering",
            SubscriptionState::Failed => "failed",
        };
        Self {
            state,
            boundary: subscription.boundary().durable(),
            waiting: subscription.waiting(),
            verified: subscription.verified(),
            watermark: subscription.watermark(),
            caught_up: subscription.is_caught_up(),
        }
    }
}

/// The objects of the last status that have no failure, ascending by key.
#[derive(Default)]
pub struct Subscriptions(Vec<(PositionKey, Progress, JsValue)>);

impl Subscriptions {
    pub fn of(&mut self, engine: &Engine) -> Array {
        let mut earlier = std::mem::take(&mut self.0).into_iter().peekable();
        let objects = Array::new();
        for (key, subscription) in engine.subscriptions().iter().filter(|(_, it)| !it.is_internal()) {
            while earlier.next_if(|(other, ..)| other < key).is_some() {}
            let progress = Progress::of(subscription);
            let is_sound = subscription.failure().is_none() && subscription.floor().is_none();
            let object = match earlier.next_if(|(other, known, _)| is_sound && other == key && *known == progress) {
                Some((.., object)) => object,
                None => to_js(engine, *key, subscription, &progress),
            };
            objects.push(&object);
            if is_sound {
                self.0.push((*key, progress, object));
            }
        }
        objects
    }
}

fn lanes(spec: &SubscriptionSpec) -> JsValue {
    match spec {
        SubscriptionSpec::FullStream => JsValue::from_str("all"),
        SubscriptionSpec::StandardReplay(scope) => match scope.lanes() {
            None => JsValue::from_str("all"),
            Some(lanes) => lanes.iter().map(ToJs::to_js).collect::<Array>().into(),
        },
        SubscriptionSpec::Group(group) | SubscriptionSpec::DeadLetters(group) => {
            [group.lane_id].iter().map(ToJs::to_js).collect::<Array>().into()
        }
        SubscriptionSpec::ScopedProofs(scope) => scope.lanes().iter().map(ToJs::to_js).collect::<Array>().into(),
    }
}

fn to_js(engine: &Engine, key: PositionKey, subscription: &Subscription, progress: &Progress) -> JsValue {
    let verification = match subscription.spec() {
        SubscriptionSpec::ScopedProofs(_) => "scoped-proofs",
        SubscriptionSpec::FullStream => "full-stream",
        SubscriptionSpec::StandardReplay(_) => "receipts",
        SubscriptionSpec::Group(_) => "group",
        SubscriptionSpec::DeadLetters(_) => "dead-letters",
    };
    let (records, batches) = progress.verified;
    let failure = subscription.failure().map_or(JsValue::NULL, |(failure, at_ms)| {
        with_evidence(failure_object(failure, at_ms), engine.evidence(Some(key), failure))
    });
    Builder::new()
        .with("key", &key.0)
        .with_value("lanes", &lanes(subscription.spec()))
        .with("verification", verification)
        .with("state", progress.state)
        .with_value("boundary", &boundary(&progress.boundary))
        .with_value("waiting", &number(progress.waiting))
        .with("verifiedRecords", &records)
        .with("verifiedBatches", &batches)
        .with("durableWatermark", &progress.watermark)
        .with("caughtUp", &progress.caught_up)
        .with("floor", &subscription.floor().map(JustifiedRefusal::floor))
        .with_value("failure", &failure)
        .build()
}
