//! The operator's routes of erasure. `spec/ERASURE.md` describes them.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::Json;
use remuda_broker::exchange::Exchange;
use remuda_broker::{documents, files};
use remuda_wire::chain::DeliveryClass;
use remuda_wire::erasure::{Order, Target};
use remuda_wire::range::StreamPoint;
use remuda_wire::{Bytes32, Canonical};
use serde::de::DeserializeOwned;
use serde::Deserialize;
use serde_json::{json, Value};

use super::operator::bad_request;
use super::{Entry, Registry};
use crate::problem::Problem;

/// Each record of an answer can have a megabyte.
const MAX_LOCATED: usize = 32;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Wanted {
    places: Vec<String>,
    files: Vec<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Orders {
    orders: Vec<String>,
}

pub(super) async fn locate(
    State(registry): State<Arc<Registry>>,
    Path(id): Path<String>,
    body: Bytes,
) -> Result<Json<Value>, Problem> {
    let (exchange, Wanted { places, files }) = (serving(&registry, &id)?, parse(&body)?);
    if places.len() + files.len() > MAX_LOCATED {
        return Err(bad_request(format!("Name at most {MAX_LOCATED} places and files at once.")));
    }
    let (places, files): (Vec<StreamPoint>, Vec<Bytes32>) = (decode_all(&places)?, decode_all(&files)?);
    let read = move || {
        let records = places.into_iter().map(|place| describe_record(&exchange, place));
        let files = files.into_iter().map(|id| describe_file(&exchange, id));
        let (records, files) =
            (records.collect::<anyhow::Result<Vec<_>>>()?, files.collect::<anyhow::Result<Vec<_>>>()?);
        Ok(json!({ "records": records, "files": files }))
    };
    Ok(Json(registry.options.clock.write(read).await?))
}

pub(super) async fn erase(
    State(registry): State<Arc<Registry>>,
    Path(id): Path<String>,
    body: Bytes,
) -> Result<Json<Value>, Problem> {
    let (exchange, Orders { orders }) = (serving(&registry, &id)?, parse(&body)?);
    let (orders, stream): (Vec<Order>, _) = (decode_all(&orders)?, exchange.env.stream());
    for order in &orders {
        if order.stream_id != stream.stream_id {
            return Err(bad_request(format!("An order is for the stream {}.", order.stream_id)));
        }
        if order.only_hides() {
            return Err(bad_request("A statement about a document's edits is no order to erase them."));
        }
        if matches!(order.target, Target::Through(_)) && stream.delivery_class != DeliveryClass::Fast {
            return Err(bad_request("A standard stream has no documents. Erase its records by their positions."));
        }
    }
    let (gone_at_ms, clock) = (exchange.erase(orders).await?, registry.options.clock.clone());
    // The next opening would not notice an erasure without a new record.
    let finish = move || registry.publish_stream(&stream.stream_id).and_then(|()| exchange.usage());
    let usage = clock.write(finish).await?;
    Ok(Json(json!({ "goneAtMs": gone_at_ms, "erasureOrders": usage.erasure_orders })))
}

/// A closed stream, and one that has lost commits, still have data to erase.
fn serving(registry: &Registry, id: &str) -> Result<Arc<Exchange>, Problem> {
    match registry.main_stream(id)? {
        (_, Entry::Serving(serving)) => Ok(Arc::clone(&serving.stream.exchange)),
        (_, Entry::Quarantined { .. }) => Err(Problem::quarantined()),
    }
}

fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, Problem> {
    serde_json::from_slice(body).map_err(|error| bad_request(format!("The JSON is not that of this route: {error}")))
}

fn decode_all<T: Canonical>(texts: &[String]) -> Result<Vec<T>, Problem> {
    let decode = |text: &String| {
        let bytes = hex::decode(text).map_err(|error| bad_request(format!("A value is not hexadecimal: {error}")))?;
        T::from_bytes(&bytes).map_err(|error| bad_request(format!("A value is malformed: {error}")))
    };
    texts.iter().map(decode).collect()
}

fn describe_record(exchange: &Exchange, place: StreamPoint) -> anyhow::Result<Value> {
    let Some(record) = exchange.record_at(place)? else { return Ok(Value::Null) };
    let is_document = documents::is_document(&exchange.env, record.header.lane_id)?;
    Ok(json!({ "record": hex::encode(record.to_bytes()), "isDocument": is_document }))
}

fn describe_file(exchange: &Exchange, id: Bytes32) -> anyhow::Result<Value> {
    let Some((lane, member)) = files::describe(&exchange.env, id)? else { return Ok(Value::Null) };
    Ok(json!({ "lane": lane.to_string(), "member": hex::encode(member.to_bytes()) }))
}
