//! The owner's summary of a fast stream (`spec/SUMMARY.md`). The provider keeps its series, and opens them for readers.
//!
//! The provider checks no signature. A summary comes under the owner's own grant, and every reader checks it.

mod opening;
pub mod owner;
pub mod reader;
mod series;

use std::sync::PoisonError;

use anyhow::Result;
use remuda_store::Read;
use remuda_verify::summary::map::lane_key;
use remuda_verify::summary::Series;
use remuda_wire::summary::Summary;
use remuda_wire::Bytes32;

pub(crate) use self::opening::Opener;
use crate::broker::Broker;
use crate::lane_map::{Current, Map, Summaries};
use crate::table::{Cell, Table};

/// It is absent while the series are deleted.
const SUMMARY: Cell<Summary> = Cell::new("summary");
/// The root of each lane's series, by its key.
const ROOTS: Table<Bytes32, Bytes32> = Table::new("summary-lanes");

fn read_current(source: &dyn Read) -> Result<Current> {
    let mut current = Current { summary: SUMMARY.get(source)?, map: Map::Empty };
    if current.summary.is_some() {
        current.map.set(ROOTS.all(source).collect::<Result<_>>()?, 0);
    }
    Ok(current)
}

/// Runs `work` with the stream's summary, if it has one.
pub(crate) fn open<T>(broker: &Broker, work: impl FnOnce(Option<Opener<'_>>) -> Result<T>) -> Result<T> {
    let Summaries(lock) = &broker.summaries;
    loop {
        if let Some(Current { summary, map }) = &*lock.read().unwrap_or_else(PoisonError::into_inner) {
            return work(summary.map(|summary| Opener::new(broker, summary, map)));
        }
        let mut current = lock.write().unwrap_or_else(PoisonError::into_inner);
        if current.is_none() {
            *current = Some(read_current(&*broker.env.store)?);
        }
    }
}

/// The key of a stored series. That of a lane is a hash, so it equals neither of the others.
fn key_of(series: Series) -> Bytes32 {
    match series {
        Series::Batches => Bytes32::ZERO,
        Series::Transitions => Bytes32([0xff; 32]),
        Series::Lane(lane) => lane_key(&lane),
    }
}
