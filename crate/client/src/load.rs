//! Loading the positions of subscriptions, or deriving them from the other subscriptions to their lanes.

use alloc::vec::Vec;
use core::future::Future;
use core::ops::Deref;

use remuda_position::history::{self, Coverage, HistoryStore, Opened, Opening};
use remuda_position::{stored_receipts, PositionKey, Store, StoreError};
use remuda_wire::audit::HeldObject;
use remuda_wire::codec::VersionOne;
use remuda_wire::context::SigningContext;
use remuda_wire::request::VerificationMode;
use remuda_wire::scope::LaneScope;
use remuda_wire::Bytes32;

use crate::{Engine, Start, SubscriptionSpec};

/// The stored state of a subscription.
#[derive(Debug)]
pub struct Loaded {
    /// Where it starts.
    pub opened: Opened,
    /// The receipts that its position ends with.
    pub receipts: Vec<HeldObject>,
}

/// How one position is loaded.
enum Plan {
    /// It stores the records of lanes.
    Catalogued(Opening),
    /// It stores nothing, and starts where the others have stopped.
    Internal(Coverage),
    DeadLetters,
    Plain,
}

struct Loader<'a, S> {
    store: &'a S,
    context: SigningContext,
    stream_id: Bytes32,
}

/// Answers any number of [`crate::Output::Load`], in a few transactions.
///
/// `is_catalogued` is false for a key stream, which shares its main stream's store but none of its records.
pub fn load_positions<S: Store + HistoryStore, D: Deref<Target = S>>(
    store: D,
    engine: &Engine,
    keys: &[PositionKey],
    is_catalogued: bool,
) -> impl Future<Output = Vec<(PositionKey, Result<Loaded, StoreError>)>> + use<S, D> {
    let plan = |key: &PositionKey| (*key, if is_catalogued { plan(engine, *key) } else { Plan::Plain });
    let plans: Vec<_> = keys.iter().map(plan).collect();
    let (context, stream_id) = (*engine.context(), engine.stream_id());
    async move {
        let loader = Loader { store: &*store, context, stream_id };
        let mut answers = Vec::new();
        let mut groups = alloc::vec![&plans[..]];
        while let Some(group) = groups.pop() {
            match (loader.load(group).await, group) {
                (Ok(all), _) => answers.extend(group.iter().zip(all).map(|((key, _), loaded)| (*key, Ok(loaded)))),
                (Err(error), [(key, _)]) => answers.push((*key, Err(error))),
                // One damaged position must not fail the others.
                (Err(_), _) => groups.extend(group.chunks(1).rev()),
            }
        }
        answers
    }
}

fn plan(engine: &Engine, key: PositionKey) -> Plan {
    let Some(subscription) = engine.subscriptions().get(&key) else { return Plan::Plain };
    let own = match coverage(key, subscription.spec()) {
        Some(own) if subscription.is_internal() => return Plan::Internal(own),
        Some(own) => own,
        None if matches!(subscription.spec(), SubscriptionSpec::DeadLetters(_)) => return Plan::DeadLetters,
        None => return Plan::Plain,
    };
    let inherits = !engine.is_hydrating(&key) && subscription.start == Start::default_of(subscription.spec());
    // Database version 2 had no catalog. Its single-lane and whole-stream positions can still be found by their keys.
    let lanes = own.scope.lanes().unwrap_or_default().iter();
    let specs = lanes.filter_map(|lane| SubscriptionSpec::scoped(LaneScope::Exact(*lane)).ok());
    let specs = specs.chain([SubscriptionSpec::FullStream]).filter(|_| inherits);
    let uncatalogued = specs.filter_map(|spec| coverage(engine.key_of(&spec), &spec)).collect();
    Plan::Catalogued(Opening { own, inherits, uncatalogued })
}

impl<S: Store + HistoryStore> Loader<'_, S> {
    async fn load(&self, plans: &[(PositionKey, Plan)]) -> Result<Vec<Loaded>, StoreError> {
        let mut catalogued = self.open(plans).await?.into_iter();
        let mut all = Vec::new();
        let mut positioned = Vec::new();
        for (key, plan) in plans {
            if matches!(plan, Plan::DeadLetters) {
                history::list_dead_letters(self.store, self.stream_id, *key).await?;
            }
            let opened = match plan {
                Plan::Catalogued(_) => catalogued.next().ok_or(StoreError::Aborted)?,
                Plan::Internal(own) => history::resume_point(self.store, own).await?,
                Plan::DeadLetters | Plan::Plain => self.load_plain(*key).await?,
            };
            positioned.extend(opened.position.is_some().then_some(*key));
            all.push(Loaded { opened, receipts: Vec::new() });
        }
        if !positioned.is_empty() {
            let receipts = stored_receipts(self.store, &positioned).await?;
            for (loaded, receipts) in all.iter_mut().filter(|it| it.opened.position.is_some()).zip(receipts) {
                loaded.receipts = receipts;
            }
        }
        Ok(all)
    }

    /// Opens the catalogued positions among `plans`.
    async fn open(&self, plans: &[(PositionKey, Plan)]) -> Result<Vec<Opened>, StoreError> {
        let opening = |(_, plan): &(_, Plan)| if let Plan::Catalogued(it) = plan { Some(it.clone()) } else { None };
        let openings: Vec<_> = plans.iter().filter_map(opening).collect();
        if openings.is_empty() {
            return Ok(Vec::new());
        }
        match (history::open(self.store, &openings, &|other| self.is_donor(other)).await, &openings[..]) {
            // A full database refuses the catalog entry. An existing position needs none.
            (Err(StoreError::Quota), [opening]) => {
                let opened = self.load_plain(opening.own.key()).await?;
                opened.position.is_some().then(|| alloc::vec![opened]).ok_or(StoreError::Quota)
            }
            (opened, _) => opened,
        }
    }

    async fn load_plain(&self, key: PositionKey) -> Result<Opened, StoreError> {
        Ok(Opened { position: self.store.load(key).await?, expected_from: None })
    }

    /// A subscription with a start of its own has a key of its own, and passes nothing on.
    fn is_donor(&self, other: &Coverage) -> bool {
        let mode =
            if other.scope == LaneScope::Any { VerificationMode::FullStream } else { VerificationMode::ScopedProofs };
        let keys = [
            PositionKey::derive(&self.context, &self.stream_id, mode, &other.scope),
            PositionKey::derive_standard(&self.context, &self.stream_id, &other.scope),
        ];
        keys.contains(&other.key())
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
