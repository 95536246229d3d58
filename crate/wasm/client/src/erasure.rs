//! Erased records and the owner's orders, for JavaScript (`spec/ERASURE.md`).

use js_sys::{Array, Uint8Array};
use remuda_position::history::{self, HistoryStore, HistoryTransaction};
use remuda_position::StoredItem;
use remuda_wire::bound::MAX_ERASURE_TARGETS;
use remuda_wire::erasure::{NamedRecord, Order, Target};
use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordId;
use remuda_wire::{Bytes32, Canonical, List};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::client::Client;
use crate::object::{Builder, ToJs};
use crate::options::{digest, object};
use crate::thrown::{store_error, thrown};

#[wasm_bindgen(wasm_bindgen_futures = crate::promise)]
impl Client {
    /// Verifies a page of the provider's list of orders, and erases the stored payloads that they cover.
    /// Returns the orders. It works in every tab.
    ///
    /// # Errors
    /// Throws a `decode/…`, `verify/…` or `store/…`. Nothing is erased then.
    #[wasm_bindgen(js_name = applyOrders)]
    pub async fn apply_orders(&self, page: Uint8Array, authority: String) -> Result<Array, JsValue> {
        let authority = digest(&authority, "authority")?;
        let orders = self.0.apply_orders(&page.to_vec(), &authority).await.map_err(|failure| thrown(&failure))?;
        Ok(orders.iter().map(|order| order_members(listed_members(order), order).build()).collect())
    }

    /// Erases stored records of this replaced stream. `order` is a successor's verified order for their copies, and `places` an encoded list.
    ///
    /// # Errors
    /// Throws a `decode/…` or `store/…`.
    #[wasm_bindgen(js_name = eraseOriginals)]
    pub async fn erase_originals(&self, order: Uint8Array, places: Uint8Array) -> Result<(), JsValue> {
        let (order, places): (Order, List<StreamPoint, MAX_ERASURE_TARGETS>) =
            (object(&order.to_vec())?, object(&places.to_vec())?);
        let erase = async {
            let transaction = self.0.store.history(true)?;
            history::erase_originals(&transaction, self.0.stream_id, &order, &places).await?;
            transaction.complete().await
        };
        erase.await.map_err(|error| store_error(&error))?;
        self.0.store.forget_recent();
        Ok(())
    }
}

/// Adds the members of an erased record or of an order. Any other item gives `object` back.
pub fn item_members(object: Builder, item: &StoredItem) -> Result<Builder, Builder> {
    let Some((id, evidence, header, payload)) = item.record() else { return Err(object) };
    let object = match (payload.order(), item.erasure_order()) {
        (Some(order), _) => {
            object.with("kind", "erased").with("lane", &header.lane_id).with("erasedAtMs", &order.at_ms)
        }
        (None, Some(order)) => {
            order_members(object.with("kind", "erasure-order"), &order).with_value("records", &places(&order, id))
        }
        (None, None) => return Err(object),
    };
    let (broker_epoch, evidence_name) = match id {
        RecordId::Fast(id) => (Some(id.broker_epoch), "checkpoint"),
        RecordId::Standard(_) => (None, "receipt"),
    };
    Ok(object
        .with("brokerEpoch", &broker_epoch)
        .with("sequence", &id.sequence())
        .with(evidence_name, evidence)
        .with("messageId", &header.client_message_id)
        .with("createdAtMs", &header.created_at_ms)
        .with_value("payload", &JsValue::NULL))
}

/// `places` has 16 bytes for each record that the order lists.
fn listed_members(order: &Order) -> Builder {
    let records: &[NamedRecord] = if let Target::Records(records) = &order.target { records } else { &[] };
    let places: Vec<u8> = records.iter().flat_map(|it| it.place.to_bytes()).collect();
    Builder::new().with("id", &order.id()).with("bytes", &order.to_bytes()[..]).with("places", &places[..])
}

fn order_members(object: Builder, order: &Order) -> Builder {
    let files: &[Bytes32] = if let Target::Files(hashes) = &order.target { hashes } else { &[] };
    object
        .with("lane", &order.lane_id)
        .with("erasedAtMs", &order.at_ms)
        .with("isWholeLane", &matches!(order.target, Target::Through(_)))
        .with_value("files", &files.iter().map(ToJs::to_js).collect::<Array>())
}

/// The places that an order lists. They have the class of `own`, which is the id of its record.
fn places(order: &Order, own: RecordId) -> Array {
    let Target::Records(records) = &order.target else { return Array::new() };
    let place = |NamedRecord { place, .. }: &NamedRecord| {
        let broker_epoch = matches!(own, RecordId::Fast(_)).then_some(place.broker_epoch);
        Builder::new().with("brokerEpoch", &broker_epoch).with("sequence", &place.next_sequence).build()
    };
    records.iter().map(place).collect()
}
