//! Erases the originals of erased messages, which a device keeps of the streams that the current one has replaced.

use remuda_position::history::{self, HistoryStore, HistoryTransaction};
use remuda_web::store::AnyStore;
use remuda_web::IdbStore;
use remuda_wire::erasure::{Order, Target};
use remuda_wire::grant::StreamGrant;
use remuda_wire::range::StreamPoint;

use super::packed_places::lineage_of;
use super::succession::{earlier_answers, is_named, is_replaced};
use super::Source;
use crate::{Failure, Storage};

impl Source {
    /// `orders` are verified orders of the current stream.
    pub(super) async fn erase_originals(&self, orders: &[Order]) -> Result<(), Failure> {
        let answer = self.answer();
        let Storage::Durable { database, user, .. } = &self.storage else { return Ok(()) };
        if answer.redirection.is_none() || orders.is_empty() {
            return Ok(());
        }
        let current = answer.lineage().await?;
        let formers = earlier_answers(self).await?;
        for old in formers.iter().filter(|old| is_replaced(old, &answer) || is_named(old, &answer)) {
            let StreamGrant { context, stream_id, .. } = &old.grant;
            let former = lineage_of(*stream_id, &old.redirection_json).await?;
            let originals = |order: &Order| -> Vec<StreamPoint> {
                let Target::Records(records) = &order.target else { return Vec::new() };
                records.iter().filter_map(|it| current.erased_in(&former, &order.lane_id, it.place)).collect()
            };
            let mut named: Vec<_> = orders.iter().map(|order| (order, originals(order))).collect();
            named.retain(|(_, places)| !places.is_empty());
            if named.is_empty() {
                continue;
            }
            let store = AnyStore::durable(IdbStore::open_stream(database, user, context, *stream_id, false).await?);
            let transaction = store.history(true)?;
            for (order, places) in named {
                history::erase_originals(&transaction, *stream_id, order, &places).await?;
            }
            transaction.complete().await?;
        }
        Ok(())
    }
}
