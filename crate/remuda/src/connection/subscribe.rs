//! Subscriptions as streams of items.

use std::future::ready;

use futures_util::stream::{self, LocalBoxStream};
use futures_util::{StreamExt, TryStreamExt};
use remuda_wire::chain::DeliveryClass;
use remuda_wire::scope::{LaneScope, LaneSet};
use remuda_wire::{Bytes32, Refusal};

use super::Remuda;
use crate::messages::Skip;
use crate::{Authored, Failure, Item, ReadItem, Start, SubscriptionSpec};

impl Remuda {
    /// The stored items of these lanes, then new ones as they are verified. An error ends the stream.
    ///
    /// On a stream with authors, it leaves out unsigned, forged and repeated records, and those whose author had no right to write.
    pub fn subscribe(&self, lanes: &[Bytes32]) -> LocalBoxStream<'static, Result<Item, Failure>> {
        match self.spec(lanes) {
            Ok(spec) => self.subscribe_after(spec, 0),
            Err(failure) => stream::iter([Err(failure)]).boxed_local(),
        }
    }

    /// As [`Self::subscribe`], with a chosen verification mode, after the item numbered `after`.
    pub fn subscribe_after(
        &self,
        spec: SubscriptionSpec,
        after: u64,
    ) -> LocalBoxStream<'static, Result<Item, Failure>> {
        accepted(self.items(spec, after))
    }

    /// As [`Self::subscribe`], after the item numbered `after`, with who wrote each record.
    ///
    /// It leaves out no record, so check [`crate::Authorship::is_refused`].
    /// The authorship is `None` without a plaintext, on a stream without authors, and without an access endpoint.
    pub fn subscribe_with_authors(
        &self,
        lanes: &[Bytes32],
        after: u64,
    ) -> LocalBoxStream<'static, Result<Authored, Failure>> {
        match self.spec(lanes) {
            Ok(spec) => self.items(spec, after).map_ok(with_authorship).boxed_local(),
            Err(failure) => stream::iter([Err(failure)]).boxed_local(),
        }
    }

    fn items(&self, spec: SubscriptionSpec, after: u64) -> LocalBoxStream<'static, Result<ReadItem, Failure>> {
        if let Some(items) = self.items_with_former_lanes(&spec, after) {
            return items;
        }
        let start = self.start(&spec);
        self.reader(spec, start, after).into_items()
    }

    /// A fast stream starts at its head. A device that has read its predecessor would then miss records.
    pub(super) fn start(&self, spec: &SubscriptionSpec) -> Start {
        #[cfg(feature = "access")]
        if self.0.member.get().is_some_and(|member| member.has_formers) {
            return Start::First;
        }
        Start::default_of(spec)
    }

    pub(crate) fn spec(&self, lanes: &[Bytes32]) -> Result<SubscriptionSpec, Failure> {
        let scope = match LaneSet::new(lanes.to_vec()) {
            Ok(Some(set)) if set.len() == 1 => LaneScope::Exact(set[0]),
            Ok(Some(set)) => LaneScope::Set(set),
            _ => return Err(Failure::argument("Pass from 1 to 16,384 lanes.")),
        };
        Ok(match self.0.class {
            DeliveryClass::Fast => SubscriptionSpec::scoped(scope).map_err(Refusal::from)?,
            DeliveryClass::Standard => SubscriptionSpec::StandardReplay(scope),
        })
    }
}

pub(super) fn accepted(
    items: LocalBoxStream<'static, Result<ReadItem, Failure>>,
) -> LocalBoxStream<'static, Result<Item, Failure>> {
    items.try_filter(|item| ready(Skip::of(item) != Some(Skip::Author))).map_ok(Item::from).boxed_local()
}

fn with_authorship(item: ReadItem) -> Authored {
    let authorship = item.verdict.as_ref().and_then(|verdict| verdict.authorship.clone());
    (item.into(), authorship)
}
