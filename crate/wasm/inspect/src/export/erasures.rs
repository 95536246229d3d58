//! The owner's erasure orders in an export (`spec/ERASURE.md`). Every order here has been verified.

use std::collections::{BTreeMap, BTreeSet};

use remuda_verify::authors::CertificateId;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::erasure::{Order, Target};
use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;
use serde_json::{json, Value};

/// The erasures of one lane under one date, for one asker.
#[derive(Clone, Debug, Default)]
struct Count {
    entries: usize,
    /// Records from before the file's start.
    earlier: usize,
    files: usize,
    is_whole_lane: bool,
}

/// A date, a lane and an asker.
type Group = (u64, Bytes32, Option<CertificateId>);

const fn group_of(order: &Order) -> Group {
    (order.at_ms, order.lane_id, order.asker)
}

#[derive(Clone, Debug, Default)]
pub struct Erasures {
    orders: Vec<Order>,
    signatures: BTreeSet<[u8; 64]>,
    /// Indexes of `orders`, by the places that they list.
    by_place: BTreeMap<StreamPoint, Vec<usize>>,
    /// Indexes of the orders for whole lanes.
    by_lane: BTreeMap<Bytes32, Vec<usize>>,
    /// The date of each erased file.
    files: BTreeMap<Bytes32, u64>,
    counts: BTreeMap<Group, Count>,
    /// The users whom the askers' certificates name.
    askers: BTreeMap<CertificateId, String>,
}

impl Erasures {
    /// The file has the records of the order's lane from `first` on.
    pub fn add(&mut self, order: &Order, first: StreamPoint) {
        if !self.signatures.insert(order.signature.0) {
            return;
        }
        let index = self.orders.len();
        self.orders.push(order.clone());
        let count = self.counts.entry(group_of(order)).or_default();
        match &order.target {
            Target::Records(records) => {
                for record in records.iter() {
                    let known = self.by_place.entry(record.place).or_default();
                    count.earlier += usize::from(known.is_empty() && record.place < first);
                    known.push(index);
                }
            }
            Target::Through(_) => {
                count.is_whole_lane = true;
                self.by_lane.entry(order.lane_id).or_default().push(index);
            }
            Target::Edits(_) => {}
            Target::Files(hashes) => {
                for hash in hashes.iter() {
                    count.files += usize::from(!self.files.contains_key(hash));
                    self.files.entry(*hash).or_insert(order.at_ms);
                }
            }
        }
    }

    /// Adds the orders of another file, for [`Self::date_of_record`].
    pub fn extend(&mut self, other: &Self) {
        other.orders.iter().for_each(|order| self.add(order, StreamPoint::START));
    }

    /// Counts an entry of the file that `order` has erased.
    pub fn count_entry(&mut self, order: &Order) {
        self.counts.entry(group_of(order)).or_default().entries += 1;
    }

    pub fn name_asker(&mut self, id: CertificateId, user: &str) {
        self.askers.insert(id, user.to_owned());
    }

    /// Adds `askedBy` to a JSON object if there is an asker. It is null if the file lacks the certificate.
    pub fn with_asker(&self, mut object: Value, asker: Option<CertificateId>) -> Value {
        if let Some(id) = asker {
            object["askedBy"] = json!(self.askers.get(&id));
        }
        object
    }

    pub const fn is_empty(&self) -> bool {
        self.orders.is_empty()
    }

    /// The date of an order that covers a record. The record may be one of another file.
    pub fn date_of_record(&self, RecordDelivery { record_id, header, payload, .. }: &RecordDelivery) -> Option<u64> {
        let listed = self.by_place.get(&StreamPoint::before(*record_id));
        let indexes = listed.into_iter().chain(self.by_lane.get(&header.lane_id)).flatten();
        let mut orders = indexes.map(|index| &self.orders[*index]);
        orders.find(|order| order.covers(*record_id, header, &|| payload.hash())).map(|order| order.at_ms)
    }

    /// The date of an order for a whole lane.
    pub fn date_of_lane(&self, lane_id: &Bytes32) -> Option<u64> {
        self.by_lane.get(lane_id)?.first().map(|index| self.orders[*index].at_ms)
    }

    pub fn date_of_file(&self, hash: &Bytes32) -> Option<u64> {
        self.files.get(hash).copied()
    }

    pub fn to_json(&self) -> Value {
        let row = |((at_ms, lane_id, asker), count): (&Group, &Count)| {
            let row = json!({
                "atMs": at_ms, "lane": lane_id.to_string(), "entries": count.entries, "earlier": count.earlier,
                "files": count.files, "isWholeLane": count.is_whole_lane,
            });
            self.with_asker(row, *asker)
        };
        self.counts.iter().map(row).collect()
    }
}
