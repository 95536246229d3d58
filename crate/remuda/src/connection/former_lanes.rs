//! Reads a named lane together with the lane that release 0.7.0 derived from a name that is not composed.
//!
//! The two lanes make a new subscription. The items that 0.7.0 has stored come first, and keep their numbers.

use std::future::ready;

use futures_util::stream::{self, LocalBoxStream};
use futures_util::{StreamExt, TryStreamExt};
use remuda_position::{Boundary, PositionKey, Store, StoredItemBody};
use remuda_wire::Bytes32;
use vecmap::VecMap;

use super::reader::Reader;
use super::Remuda;
use crate::authors::Patience;
use crate::{closed, Failure, ReadItem, Start, SubscriptionSpec};

type Items = LocalBoxStream<'static, Result<ReadItem, Failure>>;

impl Remuda {
    /// `None` unless a lane of `spec` has a former one.
    pub(super) fn items_with_former_lanes(&self, spec: &SubscriptionSpec, after: u64) -> Option<Items> {
        let is_of_lanes = matches!(spec, SubscriptionSpec::ScopedProofs(_) | SubscriptionSpec::StandardReplay(_));
        let lanes = spec.scope().lanes().filter(|_| is_of_lanes)?.to_vec();
        let all = self.client().with_former_lanes(&lanes);
        let mut renamed = self.client().former_lanes.borrow().clone();
        renamed.retain(|former, _| all.contains(former) && !lanes.contains(former));
        if renamed.is_empty() {
            return None;
        }
        let remuda = self.clone();
        let items = async move { remuda.old_and_new_items(all, renamed, after).await };
        Some(stream::once(items).try_flatten().boxed_local())
    }

    /// `renamed` gives today's lane of each former one.
    async fn old_and_new_items(
        &self,
        all: Vec<Bytes32>,
        renamed: VecMap<Bytes32, Bytes32>,
        after: u64,
    ) -> Result<Items, Failure> {
        let client = self.client();
        let mut old_lanes = all.clone();
        old_lanes.retain(|lane| renamed.values().all(|today| today != lane));
        let (old_spec, spec) = (self.spec(&old_lanes)?, self.spec(&all)?);
        let old_key = self.start(&old_spec).key(&old_spec, old_spec.key(&client.context, &client.stream_id));
        let old = client.store.load(old_key).await?.map(|stored| Boundary::stored(old_key, stored));
        let old_count = old.as_ref().map_or(0, Boundary::last_item);
        let old_end = old.as_ref().and_then(Boundary::end);

        // A fast stream starts at its head, which would leave out the records since the old subscription's end.
        let start = if old.is_some() { Start::First } else { self.start(&spec) };
        let is_new = move |item: &ReadItem| {
            let has_old_lane =
                item.stored.record().is_some_and(|(_, _, header, _)| old_lanes.contains(&header.lane_id));
            ready(!has_old_lane || item.end() > old_end)
        };
        let old = stored_items(self.reader(spec.clone(), start, 0), old_key, after);
        let new = self.reader(spec, start, after.saturating_sub(old_count)).into_items().try_filter(is_new);
        let new = new.map_ok(move |item| ReadItem { number: old_count + item.number, ..item });
        Ok(old.chain(new).map_ok(move |item| rename(item, &renamed)).boxed_local())
    }
}

/// The items of `key`, which is not the subscription of `reader`. Nothing subscribes to it, so their number stays.
fn stored_items(reader: Reader, key: PositionKey, after: u64) -> Items {
    let pages = stream::try_unfold((reader, after), move |(reader, after)| async move {
        let page = reader.read_items(key, after, usize::MAX, Patience::ForMissing).await?;
        // The connection has ended during the wait for a certificate.
        if page.iter().any(|item| item.verdict.as_ref().is_some_and(|it| it.authorship.is_none())) {
            return Err(reader.failure().unwrap_or_else(closed));
        }
        let last = page.last().map(|item| item.number);
        Ok(last.map(|last| (stream::iter(page).map(Ok), (reader, last))))
    });
    pages.try_flatten().boxed_local()
}

/// An application compares a record's lane with that of its name.
fn rename(mut item: ReadItem, renamed: &VecMap<Bytes32, Bytes32>) -> ReadItem {
    let header = match &mut item.stored.body {
        StoredItemBody::Record(it) => &mut it.header,
        StoredItemBody::StandardRecord(it) => &mut it.header,
        _ => return item,
    };
    header.lane_id = renamed.get(&header.lane_id).copied().unwrap_or(header.lane_id);
    item
}
