//! The messages around an old one. They are verified stretches of the lane, which are not stored (`spec/RANGE-READS.md`).
//!
//! A list of the latest messages runs beside them, and brings the erasures. The two become one when they meet.

use std::cell::{Cell, RefCell};

use remuda_wire::range::StreamPoint;

use super::follow::Follower;
use super::list::{End, List};
use super::Host;
use crate::messages::position::no_message;
use crate::reader::{Numbered, Reader, Source};
use crate::store_request::store_failure;
use crate::Failure;

/// The most records that one stretch asks for.
const MAX_PAGE: usize = 1_024;
/// Stretches have no item numbers, so each record gets its own below those of any subscription.
const FIRST_NUMBER: i64 = -(1 << 48);

pub struct Surroundings<H: Host> {
    pub list: RefCell<List<H::Data>>,
    /// The points after the first and after the last record of the stretches.
    first: Cell<StreamPoint>,
    last: Cell<StreamPoint>,
    number: Cell<i64>,
    /// The number of the latest list's erasure orders that it has applied.
    applied: Cell<usize>,
    pub has_earlier: Cell<bool>,
}

impl<H: Host> Surroundings<H> {
    /// Reads the record at a position, and `count` before it.
    pub async fn open(latest: &Follower<H>, position: &str, count: usize) -> Result<Self, Failure> {
        let source = latest.source();
        let end = source.lineage().end_of(position).filter(|end| *end > StreamPoint::START).ok_or_else(no_message)?;
        let wanted = count.min(MAX_PAGE);
        let records = read(latest, end, end, wanted + 1).await?;
        if records.last().and_then(|(_, it)| source.lineage().position_of(it)).as_deref() != Some(position) {
            return Err(no_message());
        }
        let around = Self {
            list: RefCell::default(),
            first: Cell::new(end),
            last: Cell::new(end),
            number: Cell::new(FIRST_NUMBER),
            applied: Cell::new(0),
            has_earlier: Cell::new(records.len() > wanted),
        };
        around.add(latest, records, End::Oldest).await?;
        around.load_earlier(latest, count - wanted).await?;
        Ok(around)
    }

    /// Drops the messages that have been erased since they were read.
    pub fn apply_orders(&self, latest: &Follower<H>) {
        let orders = &latest.list.borrow().orders;
        for order in &orders[self.applied.replace(orders.len())..] {
            self.list.borrow_mut().erase(order);
        }
    }

    /// Whether no record lies between the stretches and the latest messages.
    pub fn has_met(&self, latest: &Follower<H>) -> bool {
        latest.list.borrow().first_place.is_some_and(|first| first < self.last.get())
    }

    pub async fn load_earlier(&self, latest: &Follower<H>, count: usize) -> Result<usize, Failure> {
        let mut added = 0;
        while added < count && self.has_earlier.get() {
            let (first, wanted) = (self.first.get(), MAX_PAGE.min(count - added));
            let mut records = read(latest, first, first, wanted + 1).await?;
            records.retain(|(_, it)| it.end() < Some(first));
            self.has_earlier.set(records.len() >= wanted);
            added += self.add(latest, records, End::Oldest).await?;
        }
        Ok(added)
    }

    /// The provider names a later place. The stretch through that place must reach back to the last known record.
    pub async fn load_later(&self, latest: &Follower<H>, count: usize) -> Result<(), Failure> {
        let mut added = 0;
        while added < count && !self.has_met(latest) {
            let (last, wanted) = (self.last.get(), MAX_PAGE.min(count - added));
            let end = latest.host.seek(last, wanted).await?;
            let mut records = if end > last { read(latest, last, end, wanted + 1).await? } else { Vec::new() };
            records.retain(|(_, it)| it.end() > Some(last));
            if records.is_empty() {
                return Err(store_failure("it withholds the later messages"));
            }
            added += self.add(latest, records, End::Newest).await?;
        }
        Ok(())
    }

    /// Returns the number of messages among them.
    async fn add(&self, latest: &Follower<H>, mut records: Vec<Numbered>, end: End) -> Result<usize, Failure> {
        for (number, record) in &mut records {
            *number = self.number.replace(self.number.get() - 1);
            self.first.set(self.first.get().min(record.end().unwrap_or(self.first.get())));
            self.last.set(self.last.get().max(record.end().unwrap_or_default()));
        }
        let mut parsed: Vec<_> = records.iter().zip(latest.parse(&records).await?).collect();
        if end == End::Oldest {
            parsed.reverse();
        }
        let mut list = self.list.borrow_mut();
        let before = list.read.len();
        parsed.into_iter().for_each(|(record, parsed)| list.add(record, parsed, end));
        // An order may have arrived while these records were on their way.
        self.applied.set(0);
        latest.signal.raise();
        Ok(list.read.len().saturating_sub(before))
    }
}

/// The last `count` records before the point `end`, and all after `start`. Fewer mean that the history starts there.
async fn read<H: Host>(
    latest: &Follower<H>,
    start: StreamPoint,
    end: StreamPoint,
    count: usize,
) -> Result<Vec<Numbered>, Failure> {
    let source = latest.source();
    let reader = Reader::new(&*source, &latest.opening.plan);
    let stretch = reader.stretch(start, end, u32::try_from(count).unwrap_or(u32::MAX)).await?;
    let mut records = stretch.ok_or_else(|| store_failure("its pages do not reach the wanted records"))?;
    let earlier = records.partition_point(|(_, it)| it.end() <= Some(start));
    Ok(records.split_off(earlier.min(records.len().saturating_sub(count))))
}
