//! A stream's summary with the map of its lanes, in memory. `remuda_verify::summary::map` defines its hashes.

use std::sync::RwLock;

use remuda_verify::summary::map::{lane_hash, lanes_hash, LANE_DEPTH};
use remuda_wire::checkpoint::bit;
use remuda_wire::summary::{MapNode, Summary};
use remuda_wire::Bytes32;

/// The summary of one stream, once it is read. Its lock keeps the stored series as they are for a reader.
#[derive(Debug, Default)]
pub(crate) struct Summaries(pub RwLock<Option<Current>>);

#[derive(Debug)]
pub(crate) struct Current {
    pub summary: Option<Summary>,
    pub map: Map,
}

#[derive(Debug, Default)]
pub(crate) enum Map {
    #[default]
    Empty,
    Lane {
        key: Bytes32,
        series_root: Bytes32,
    },
    Lanes {
        halves: Box<[Self; 2]>,
        hash: Bytes32,
    },
}

impl Map {
    pub fn hash(&self) -> Bytes32 {
        match self {
            Self::Empty => Bytes32::ZERO,
            Self::Lane { key, series_root } => lane_hash(key, series_root),
            Self::Lanes { hash, .. } => *hash,
        }
    }

    /// Sets the root of each lane's series. The keys are distinct, and share their first `depth` bits.
    pub fn set(&mut self, mut lanes: Vec<(Bytes32, Bytes32)>, depth: u8) {
        if lanes.is_empty() {
            return;
        }
        let mut halves = match std::mem::take(self) {
            Self::Lanes { halves, .. } => halves,
            lone => {
                if let Self::Lane { key, series_root } = lone {
                    let is_kept = lanes.iter().all(|(changed, _)| *changed != key);
                    lanes.extend(is_kept.then_some((key, series_root)));
                }
                if let [(key, series_root)] = lanes[..] {
                    *self = Self::Lane { key, series_root };
                    return;
                }
                Box::default()
            }
        };
        let (right, left) = lanes.into_iter().partition(|(key, _)| bit(key, depth));
        halves[0].set(left, depth.saturating_add(1));
        halves[1].set(right, depth.saturating_add(1));
        *self = Self::Lanes { hash: lanes_hash(&halves[0].hash(), &halves[1].hash()), halves };
    }

    /// Adds the largest parts that have none of `keys`. `prefix` has the `depth` bits that lead here.
    pub fn open(&self, keys: &[Bytes32], mut prefix: Bytes32, depth: u8, others: &mut Vec<MapNode>) {
        match self {
            Self::Empty => {}
            _ if keys.is_empty() => others.push(MapNode { depth: depth.into(), prefix, hash: self.hash() }),
            Self::Lane { key, .. } if keys.contains(key) => {}
            Self::Lane { key, series_root } => {
                others.push(MapNode { depth: LANE_DEPTH, prefix: *key, hash: *series_root });
            }
            Self::Lanes { halves, .. } => {
                let (right, left): (Vec<_>, Vec<_>) = keys.iter().partition(|key| bit(key, depth));
                halves[0].open(&left, prefix, depth.saturating_add(1), others);
                prefix.0[usize::from(depth / 8)] |= 0x80 >> (depth % 8);
                halves[1].open(&right, prefix, depth.saturating_add(1), others);
            }
        }
    }
}
