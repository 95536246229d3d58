//! Finds out whether a chain of exports reaches back to the start of the log.

use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;
use serde_json::{json, Value};

use super::Export;
use crate::export::history::History;

/// A chain lacks the first records of a lane of the audited export.
#[derive(Clone, Copy, Debug)]
pub struct LateStart {
    /// The chain has every lane from this date on. It is zero if no file has that date.
    at_ms: u64,
    /// The chain has another lane from its start.
    is_partial: bool,
}

impl LateStart {
    /// `continued` are the earlier exports that a later one continues. Without any there is no chain.
    pub(super) fn of(audited: Export<'_>, continued: &[Export<'_>]) -> Option<Self> {
        if continued.is_empty() {
            return None;
        }
        let header = &audited.history.header;
        let histories = continued.iter().chain([&audited]).map(|it| it.history);
        let (own, originals): (Vec<_>, Vec<_>) = histories.partition(|it| it.header.has_signer_of(header));
        let lanes = header.scope.lanes().map_or_else(|| vec![None], |lanes| lanes.iter().copied().map(Some).collect());
        let start_of = |lane_id| own.iter().filter(|it| has_lane(it, lane_id)).map(|it| start_ms(it, lane_id)).min();
        if let Some(at_ms) = lanes.into_iter().filter_map(start_of).max().flatten() {
            let is_partial =
                own.iter().flat_map(|it| it.coverage.spans.values()).any(|it| it.first() == StreamPoint::START);
            return Some(Self { at_ms, is_partial });
        }
        let is_short_copy = header.terms.copy.as_ref().is_some_and(|copy| copy.has_expired || copy.is_lost);
        let has_first_originals = originals.iter().any(|it| it.coverage.is_from_genesis());
        (is_short_copy && !has_first_originals).then_some(Self { at_ms: 0, is_partial: false })
    }

    pub fn to_json(self) -> Value {
        json!({ "atMs": self.at_ms, "isPartial": self.is_partial })
    }
}

/// `None` stands for all lanes.
fn has_lane(history: &History, lane_id: Option<Bytes32>) -> bool {
    lane_id.map_or_else(|| history.header.scope.lanes().is_none(), |lane_id| history.has_lane(&lane_id))
}

/// The start of a file's reported period. `None`, which is the earliest, if the file has the lane from its genesis.
fn start_ms(history: &History, lane_id: Option<Bytes32>) -> Option<u64> {
    history.span_of(lane_id).filter(|span| span.first() > StreamPoint::START)?;
    Some(history.coverage.late_start_ms().unwrap_or(history.header.from_ms))
}
