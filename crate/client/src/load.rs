//! Loading a subscription's position, or deriving it from the other subscriptions to its lanes.

use core::future::Future;
use core::ops::Deref;

use remuda_position::history::{self, Coverage, HistoryStore, Opened};
use remuda_position::{PositionKey, Store, StoreError};
use remuda_wire::codec::VersionOne;
use remuda_wire::request::VerificationMode;
use remuda_wire::scope::LaneScope;

use crate::{Engine, Start, Subscription, SubscriptionSpec};

/// Answers an [`crate::Output::Load`].
///
/// `is_catalogued` is false for a key stream, which shares its main stream's store but none of its records.
///
/// # Errors
/// When the store fails.
pub fn load_position<S: Store + HistoryStore>(
    store: impl Deref<Target = S>,
    engine: &Engine,
    key: PositionKey,
    is_catalogued: bool,
) -> impl Future<Output = Result<Opened, StoreError>> {
    let subscription = engine.subscriptions().get(&key).filter(|_| is_catalogued);
    let own = subscription.and_then(|it| coverage(key, it.spec()));
    let is_internal = subscription.is_some_and(Subscription::is_internal);
    let has_letters = subscription.is_some_and(|it| matches!(it.spec(), SubscriptionSpec::DeadLetters(_)));
    let inherits = !engine.is_hydrating(&key) && subscription.is_none_or(|it| it.start == Start::default_of(it.spec()));
    // Database version 2 had no catalog. Its single-lane and whole-stream positions can still be found by their keys.
    let lanes = own.iter().flat_map(|own| own.scope.lanes().unwrap_or_default());
    let specs = lanes.filter_map(|lane| SubscriptionSpec::scoped(LaneScope::Exact(*lane)).ok());
    let uncatalogued =
        specs.chain([SubscriptionSpec::FullStream]).filter_map(|spec| coverage(engine.key_of(&spec), &spec)).collect();
    // A subscription with a start of its own has a key of its own, and passes nothing on.
    let (context, stream_id) = (engine.context().clone(), engine.stream_id());
    let is_donor = move |other: &Coverage| {
        let mode =
            if other.scope == LaneScope::Any { VerificationMode::FullStream } else { VerificationMode::ScopedProofs };
        let keys = [
            PositionKey::derive(&context, &stream_id, mode, &other.scope),
            PositionKey::derive_standard(&context, &stream_id, &other.scope),
        ];
        other.key() == key || keys.contains(&other.key())
    };
    async move {
        if has_letters {
            history::list_dead_letters(&*store, stream_id, key).await?;
        }
        let opened = match own {
            Some(own) if is_internal => Some(history::resume_point(&*store, &own).await),
            Some(own) => Some(history::open(&*store, &own, inherits, uncatalogued, &is_donor).await),
            None => None,
        };
        match opened {
            None => Ok(Opened { position: store.load(key).await?, expected_from: None }),
            // A full database refuses the catalog entry. An existing position needs none.
            Some(Err(StoreError::Quota)) => {
                Ok(Opened { position: Some(store.load(key).await?.ok_or(StoreError::Quota)?), expected_from: None })
            }
            Some(opened) => opened,
        }
    }
}

fn coverage(key: PositionKey, spec: &SubscriptionSpec) -> Option<Coverage> {
    let is_fast = match spec {
        SubscriptionSpec::ScopedProofs(_) | SubscriptionSpec::FullStream => true,
        SubscriptionSpec::StandardReplay(_) => false,
        SubscriptionSpec::Group(_) | SubscriptionSpec::DeadLetters(_) => return None,
    };
    Some(Coverage { version: VersionOne, position: key.0, is_fast, scope: spec.scope() })
}
