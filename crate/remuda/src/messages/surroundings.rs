//! The messages around an old one. They are verified stretches of the lane, which are not stored (`spec/RANGE-READS.md`).
//!
//! A list of the latest messages runs beside them, and brings the erasures. The two become one when they meet.

use std::cell::{Cell, Ref, RefCell};

use remuda_verify::authors::point_after;
use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;
use serde::de::DeserializeOwned;
use serde_json::{json, Value};

use super::follow::{place_before_point, Follower};
use super::list::{End, List};
use super::position::no_message;
use crate::authors::place_before;
use crate::store_request::store_failure;
use crate::{closed, Command, Failure, Outcome, ReadItem, Remuda, Start};

/// The most records that one stretch asks for.
const MAX_PAGE: usize = 1_024;

pub struct Surroundings<T> {
    remuda: Remuda,
    lane_id: Bytes32,
    list: RefCell<List<T>>,
    /// The points after the first and after the last record of the stretches.
    first: Cell<StreamPoint>,
    last: Cell<StreamPoint>,
    /// The number of the latest list's erasure orders that it has applied.
    applied: Cell<usize>,
    pub has_earlier: Cell<bool>,
}

impl<T: DeserializeOwned> Surroundings<T> {
    /// Reads the record at a position, and `count` on each side.
    pub async fn open(
        remuda: &Remuda,
        lane_id: Bytes32,
        latest: &Follower<T>,
        position: &str,
        count: usize,
    ) -> Result<Self, Failure> {
        let lineage = remuda.lineage();
        let end = lineage.end_of(position).filter(|end| *end > StreamPoint::START).ok_or_else(no_message)?;
        let around = Self {
            remuda: remuda.clone(),
            lane_id,
            list: RefCell::new(List::new(None, remuda.lineage())),
            first: Cell::new(end),
            last: Cell::new(end),
            applied: Cell::new(0),
            has_earlier: Cell::new(true),
        };
        let records = around.read(latest, end, end, count + 1).await?;
        if records.last().and_then(|it| lineage.position_of(it)).as_deref() != Some(position) {
            return Err(no_message());
        }
        around.has_earlier.set(records.len() > count);
        around.add(records.iter().rev(), End::Oldest);
        around.load_later(latest, count).await?;
        Ok(around)
    }

    /// The messages of the stretches, less those that have been erased since.
    pub fn list(&self, latest: &Follower<T>) -> Ref<'_, List<T>> {
        let orders = &latest.list.borrow().orders;
        for order in &orders[self.applied.replace(orders.len())..] {
            self.list.borrow_mut().erase(order);
        }
        self.list.borrow()
    }

    /// Whether no record lies between the stretches and the latest messages.
    pub fn has_met(&self, latest: &Follower<T>) -> bool {
        latest.list.borrow().first_place.is_some_and(|first| first < self.last.get())
    }

    pub async fn load_earlier(&self, latest: &Follower<T>, count: usize) -> Result<usize, Failure> {
        let mut added = 0;
        while added < count && self.has_earlier.get() {
            let (first, wanted) = (self.first.get(), MAX_PAGE.min(count - added));
            let mut records = self.read(latest, first, first, wanted + 1).await?;
            records.retain(|it| it.end() < Some(first));
            self.has_earlier.set(records.len() >= wanted);
            added += self.add(records.iter().rev(), End::Oldest);
        }
        Ok(added)
    }

    /// The provider names a later place. The stretch through that place must reach back to the last known record.
    pub async fn load_later(&self, latest: &Follower<T>, count: usize) -> Result<usize, Failure> {
        let mut added = 0;
        while added < count && !self.has_met(latest) {
            let (last, wanted) = (self.last.get(), MAX_PAGE.min(count - added));
            let end = self.seek(last, wanted).await?;
            let mut records = if end > last { self.read(latest, last, end, wanted + 1).await? } else { Vec::new() };
            records.retain(|it| it.end() > Some(last));
            if records.is_empty() {
                return Err(store_failure("it withholds the later messages"));
            }
            added += self.add(records.iter(), End::Newest);
        }
        Ok(added)
    }

    /// Returns the number of messages among them.
    fn add<'a>(&self, records: impl Iterator<Item = &'a ReadItem>, end: End) -> usize {
        let mut list = self.list.borrow_mut();
        let before = list.count();
        for (record, point) in records.filter_map(|record| Some((record, record.end()?))) {
            self.first.set(self.first.get().min(point));
            self.last.set(self.last.get().max(point));
            list.add(record, end);
        }
        // An order may have arrived while these records were on their way.
        self.applied.set(0);
        list.reports.drain(..).for_each(|failure| self.remuda.link().report(failure));
        list.count().saturating_sub(before)
    }

    /// The last `count` records before the point `end`, and all after `start`. Fewer mean that the history starts there.
    async fn read(
        &self,
        latest: &Follower<T>,
        start: StreamPoint,
        end: StreamPoint,
        count: usize,
    ) -> Result<Vec<ReadItem>, Failure> {
        let (client, spec) = (self.remuda.client(), self.remuda.spec(&latest.lanes)?);
        let last = place_before_point(end);
        let (key, least) = (self.remuda.key_of(&spec, Start::First), u32::try_from(count).unwrap_or(u32::MAX));
        let stretch = client.read_stretch(key, &spec, start, last, least).await.map_err(|finding| finding.failure)?;
        let stretch = stretch.ok_or_else(|| store_failure("its pages do not reach the wanted records"))?;
        let mut records = latest.open_stretch(stretch).await?;
        records.retain(|it| it.end().is_some_and(|own| own <= end));
        let earlier = records.partition_point(|it| it.end() <= Some(start));
        Ok(records.split_off(earlier.min(records.len().saturating_sub(count))))
    }

    /// The point after the next `count` records, by the provider's word.
    async fn seek(&self, after: StreamPoint, count: usize) -> Result<StreamPoint, Failure> {
        let client = self.remuda.client();
        let Outcome::Archive(archive) = client.call(Command::Permit).await? else { return Err(closed()) };
        let request = json!({ "lane": self.lane_id.to_string(), "after": place_before(after), "count": count });
        let content = request.to_string().into_bytes();
        let answer = client.post_to_store(&*archive?, "seek", content, self.remuda.provider_ms()).await?;
        let answer: Value = serde_json::from_slice(&answer).unwrap_or_default();
        answer["place"].as_str().and_then(point_after).ok_or_else(|| store_failure("its answer has no place"))
    }
}
