//! The owner's facts about a stream that its records do not show.

use remuda_verify::authors::point_after;
use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;
use serde_json::Value;

use crate::authors::bytes;

/// Each one costs a hash for every named document.
const MAX_PREDECESSORS: usize = 4_096;

/// The stream replaces others, after recoveries or migrations.
#[derive(Clone, Debug)]
pub struct Lineage {
    pub predecessors: Vec<Bytes32>,
    /// When the latest copy was finished, by the owner's clock.
    pub at_ms: u64,
    /// The point after the last copied record.
    pub through: StreamPoint,
    /// Records had expired before a copy.
    pub has_expired: bool,
    /// A recovery had no backup to copy.
    pub is_lost: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Terms {
    pub is_strict: bool,
    pub copy: Option<Lineage>,
}

impl Terms {
    /// A header of release 0.6.0 has only `isStrict`.
    pub fn parse(header: &Value) -> Option<Self> {
        let is_strict = header["isStrict"] == true && !header["authority"].is_null();
        if header["terms"].is_null() {
            return Some(Self { is_strict, copy: None });
        }
        let terms: Value = serde_json::from_str(header["terms"].as_str()?).ok()?;
        let copy = if terms["copy"].is_null() { None } else { Some(Lineage::parse(&terms["copy"])?) };
        (terms["isStrict"] == is_strict).then_some(Self { is_strict, copy })
    }

    pub fn predecessors(&self) -> &[Bytes32] {
        self.copy.as_ref().map_or(&[], |copy| &copy.predecessors)
    }
}

impl Lineage {
    fn parse(json: &Value) -> Option<Self> {
        let ids = json["predecessors"].as_array()?.iter().map(|it| bytes(&it["streamId"]).map(Bytes32));
        Some(Self {
            predecessors: ids.collect::<Option<Vec<_>>>().filter(|ids| (1..=MAX_PREDECESSORS).contains(&ids.len()))?,
            at_ms: json["atMs"].as_u64()?,
            through: point_after(json["through"].as_str()?)?,
            has_expired: json["hasExpired"].as_bool()?,
            is_lost: json["isLost"].as_bool()?,
        })
    }
}
