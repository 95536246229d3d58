//! Follows a copied record back to its original, so that its position outlasts a recovery or a migration.

use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordId;
use remuda_wire::Bytes32;

use super::position::{self, counted_prefix, UNKNOWN_PREFIX};
use crate::ReadItem;

/// The first digit of a place in an erasure order, if a restore has lost its record (`spec/ERASURE.md`).
const LOST_MARK: u64 = 8;
const MARK_SHIFT: u32 = 60;

/// A stream and its predecessors, oldest first.
#[derive(Debug)]
pub struct Lineage(Vec<Stream>);

/// One stream of a [`Lineage`].
#[derive(Debug)]
pub struct Stream {
    /// Its id.
    pub id: Bytes32,
    /// The digits that start the positions of its own records.
    pub prefix: String,
    /// Where its records are in its successor. `None` for the current stream, and for a move without a map.
    pub runs: Option<Vec<Run>>,
}

/// Consecutive records whose copies are consecutive too. A place is the point before a record.
#[derive(Clone, Copy, Debug)]
pub struct Run {
    original: StreamPoint,
    copy: StreamPoint,
    count: u64,
}

impl From<[u64; 5]> for Run {
    fn from([epoch, sequence, copy_epoch, copy_sequence, count]: [u64; 5]) -> Self {
        let original = StreamPoint { broker_epoch: epoch, next_sequence: sequence };
        Self { original, copy: StreamPoint { broker_epoch: copy_epoch, next_sequence: copy_sequence }, count }
    }
}

impl Lineage {
    /// That of a stream without predecessors.
    pub fn first(id: Bytes32) -> Self {
        Self(vec![Stream { id, prefix: counted_prefix(0, &id), runs: None }])
    }

    /// Takes the predecessors, oldest first, and then the current stream. `None` without a stream.
    pub fn new(streams: Vec<Stream>) -> Option<Self> {
        (!streams.is_empty()).then_some(Self(streams))
    }

    /// Takes the `redirection` of an access answer, with its maps unpacked. It is null for a first stream.
    #[cfg(feature = "access")]
    pub(crate) fn parse(stream_id: Bytes32, redirection: &serde_json::Value) -> Result<Self, crate::Failure> {
        use serde::Deserialize;

        use crate::access::{decode, invalid};

        let predecessors = redirection["predecessors"].as_array().into_iter().flatten();
        let mut ids = predecessors.map(|it| decode(it, "streamId")).collect::<Result<Vec<Bytes32>, _>>()?;
        ids.push(stream_id);
        let stream = |(generation, id): (usize, Bytes32)| {
            let name = id.to_string();
            let rank = redirection["ranks"][&name].as_u64().filter(|rank| *rank > 0);
            let mut maps = redirection["places"]["maps"].as_array().into_iter().flatten();
            let runs = maps.find(|map| map["streamId"] == name).map(|map| Vec::<[u64; 5]>::deserialize(&map["runs"]));
            let runs = runs.transpose().map_err(|_| invalid("places"))?;
            let prefix = rank.map_or_else(|| counted_prefix(generation, &id), position::ranked_prefix);
            Ok(Stream { id, prefix, runs: runs.map(|runs| runs.into_iter().map(Run::from).collect()) })
        };
        ids.into_iter().enumerate().map(stream).collect::<Result<_, crate::Failure>>().map(Self)
    }

    /// The position of a record of the current stream.
    pub fn position(&self, record_id: RecordId, message_id: &Bytes32) -> String {
        self.position_at(StreamPoint::before(record_id), message_id)
    }

    /// The position of the record that follows a point of the current stream.
    pub fn position_at(&self, point: StreamPoint, message_id: &Bytes32) -> String {
        let (prefix, place) = self.origin(self.0.len() - 1, point);
        position::join(prefix, place, message_id)
    }

    /// Whether a position names a record that was first appended to the current stream, before this point.
    pub fn lies_before(&self, position: &str, point: StreamPoint) -> bool {
        position::prefix(position) == self.own_prefix() && position::end(position).is_some_and(|end| end <= point)
    }

    /// Whether a position names a record of a stream that the current one has replaced.
    pub fn is_inherited(&self, position: &str) -> bool {
        position::order(position) < position::order(self.own_prefix())
    }

    /// Whether a position is of another stream, which neither precedes nor follows the current one.
    pub fn is_foreign(&self, position: &str) -> bool {
        let own = self.own_prefix();
        position::order(position) == position::order(own) && position::prefix(position) != own
    }

    fn own_prefix(&self) -> &str {
        &self.0[self.0.len() - 1].prefix
    }

    /// `None` for an item that is no record, such as a gap.
    pub fn position_of(&self, item: &ReadItem) -> Option<String> {
        let (record_id, _, header, _) = item.stored.record()?;
        Some(self.position(record_id, &header.client_message_id))
    }

    /// Oldest first.
    pub fn stream_ids(&self) -> Vec<Bytes32> {
        self.0.iter().map(|stream| stream.id).collect()
    }

    /// A client of release 0.7.0 knows no ranks, so it counts generations in every stream.
    pub fn current_form(&self, position: &str) -> String {
        let given = position::prefix(position);
        let counted = self.0.iter().enumerate().find(|(generation, it)| counted_prefix(*generation, &it.id) == given);
        [counted.map_or(given, |(_, stream)| &stream.prefix), &position[given.len()..]].concat()
    }

    /// The point of the current stream after a position's record. Without a copy, it follows the last copy before it.
    /// `None` for a position of another history.
    pub fn end_of(&self, position: &str) -> Option<StreamPoint> {
        let mut moves = self.moves_since(position)?.iter();
        moves.try_fold(position::end(position)?, |end, from| Some(end_of_copies(from.runs.as_ref()?, end)))
    }

    /// The place in the replaced stream of `former` of a record that an erasure order of the current stream names.
    pub fn erased_in(&self, former: &Self, lane_id: &Bytes32, place: StreamPoint) -> Option<StreamPoint> {
        if place.broker_epoch >> MARK_SHIFT != LOST_MARK {
            let former_id = former.0.last()?.id;
            let generation = self.0.iter().position(|stream| stream.id == former_id)?;
            let mut moves = self.0[generation..self.0.len() - 1].iter().rev();
            return moves.try_fold(place, |copy, from| original_of(from.runs.as_ref()?, copy));
        }
        // A restore has lost the record, so the order has its position. The end of the lane is that position's prefix.
        let lane = lane_id.to_string();
        let first = StreamPoint { broker_epoch: place.broker_epoch ^ (LOST_MARK << MARK_SHIFT), ..place };
        let position = position::join(&lane[lane.len() - UNKNOWN_PREFIX.len()..], first, &Bytes32::ZERO);
        former.moves_since(&position)?.iter().try_fold(first, |original, from| copy_of(from.runs.as_ref()?, original))
    }

    /// The predecessors from the one with a position's record on. `None` for a position of another history.
    fn moves_since(&self, position: &str) -> Option<&[Stream]> {
        let (position, current) = (self.current_form(position), self.0.len() - 1);
        let generation = match position::prefix(&position) {
            UNKNOWN_PREFIX if current > 0 => current,
            prefix => self.0.iter().position(|stream| stream.prefix == prefix)?,
        };
        Some(&self.0[generation..current])
    }

    /// The prefix of the stream in which a record was first appended, and its place there.
    fn origin(&self, generation: usize, place: StreamPoint) -> (&str, StreamPoint) {
        let runs = generation.checked_sub(1).and_then(|before| self.0[before].runs.as_deref()).unwrap_or_default();
        let is_copy = runs.last().is_some_and(|last| place < advance(last.copy, last.count));
        if !is_copy {
            return (&self.0[generation].prefix, place);
        }
        match original_of(runs, place) {
            Some(original) => self.origin(generation - 1, original),
            None => (UNKNOWN_PREFIX, place),
        }
    }
}

fn original_of(runs: &[Run], copy: StreamPoint) -> Option<StreamPoint> {
    let run = runs[..runs.partition_point(|run| run.copy <= copy)].last()?;
    let offset = distance(run.copy, copy).filter(|offset| *offset < run.count)?;
    Some(advance(run.original, offset))
}

fn copy_of(runs: &[Run], original: StreamPoint) -> Option<StreamPoint> {
    let run = runs[..runs.partition_point(|run| run.original <= original)].last()?;
    let offset = distance(run.original, original).filter(|offset| *offset < run.count)?;
    Some(advance(run.copy, offset))
}

/// The point after the copies of the records before `end`.
fn end_of_copies(runs: &[Run], end: StreamPoint) -> StreamPoint {
    let Some(run) = runs[..runs.partition_point(|run| run.original < end)].last() else { return StreamPoint::START };
    advance(run.copy, distance(run.original, end).unwrap_or(u64::MAX).min(run.count))
}

/// `None` unless `to` is a point of the same epoch, at or after `from`.
fn distance(from: StreamPoint, to: StreamPoint) -> Option<u64> {
    to.next_sequence.checked_sub(from.next_sequence).filter(|_| from.broker_epoch == to.broker_epoch)
}

fn advance(point: StreamPoint, count: u64) -> StreamPoint {
    StreamPoint { next_sequence: point.next_sequence.saturating_add(count), ..point }
}

#[cfg(all(test, feature = "access"))]
mod tests {
    use remuda_wire::record::StandardRecordId;
    use remuda_wire::ProviderEpoch;
    use serde_json::{json, Value};

    use super::*;
    use crate::access::decode;

    const STREAMS: [Bytes32; 3] = [Bytes32([0x11; 32]), Bytes32([0x22; 32]), Bytes32([0x33; 32])];
    const PREFIXES: [&str; 3] = ["000011111111", "000122222222", "010000000005"];
    const MESSAGE: Bytes32 = Bytes32([0xab; 32]);

    /// A fast stream, then a standard one of release 0.7.0 whose map lacks its first copy, then one with a rank.
    fn lineage() -> Lineage {
        let [first, second, third] = STREAMS.map(|id| id.to_string());
        let redirection = json!({
            "predecessors": [{ "streamId": first }, { "streamId": second }],
            "ranks": { third: (1_u64 << 40) + 5 },
            "places": { "maps": [
                { "streamId": first, "runs": [[1, 10, 0, 2, 2], [2, 0, 0, 4, 1]] },
                { "streamId": second, "runs": [[0, 1, 0, 11, 5]] },
            ] },
        });
        Lineage::parse(STREAMS[2], &redirection).unwrap()
    }

    fn text(prefix: &str, broker_epoch: u64, next_sequence: u64) -> String {
        position::join(prefix, StreamPoint { broker_epoch, next_sequence }, &MESSAGE)
    }

    fn position_in(lineage: &Lineage, sequence: u64) -> String {
        lineage.position(RecordId::Standard(StandardRecordId { provider_epoch: ProviderEpoch, sequence }), &MESSAGE)
    }

    #[test]
    fn a_first_stream_counts_no_predecessor() {
        let expected = "000011111111000000000000000000000000000000ffabababab";
        assert_eq!(position_in(&Lineage::first(STREAMS[0]), 255), expected);
        assert_eq!(position_in(&Lineage::parse(STREAMS[0], &Value::Null).unwrap(), 255), expected);
    }

    #[test]
    fn a_copy_has_the_position_of_its_original() {
        let expected = [
            text(UNKNOWN_PREFIX, 0, 1),
            text(PREFIXES[0], 1, 10),
            text(PREFIXES[0], 1, 11),
            text(PREFIXES[0], 2, 0),
            text(PREFIXES[1], 0, 5),
            text(PREFIXES[2], 0, 16),
        ];
        assert_eq!([11, 12, 13, 14, 15, 16].map(|sequence| position_in(&lineage(), sequence)), expected);
    }

    fn at(broker_epoch: u64, next_sequence: u64) -> StreamPoint {
        StreamPoint { broker_epoch, next_sequence }
    }

    #[test]
    fn an_erased_copy_leads_to_its_original_in_each_replaced_stream() {
        let erased_in = |id, sequence| lineage().erased_in(&Lineage::first(id), &MESSAGE, at(0, sequence));
        assert_eq!([12, 15, 16].map(|it| erased_in(STREAMS[0], it)), [Some(at(1, 10)), None, None]);
        assert_eq!([12, 15, 16].map(|it| erased_in(STREAMS[1], it)), [Some(at(0, 2)), Some(at(0, 5)), None]);
        assert_eq!(erased_in(MESSAGE, 12), None);
    }

    #[test]
    fn an_erased_record_that_a_restore_has_lost_is_found_by_its_position() {
        let erased = |prefix: &str, epoch: u64, sequence| {
            let lane_id = decode(&json!({ "lane": format!("{prefix:f>64}") }), "lane").unwrap();
            Lineage::first(MESSAGE).erased_in(&lineage(), &lane_id, at(epoch | (8 << 60), sequence))
        };
        assert_eq!(erased(PREFIXES[2], 0, 20), Some(at(0, 20)));
        assert_eq!(erased(PREFIXES[0], 1, 11), Some(at(0, 13)));
        assert_eq!(erased(PREFIXES[0], 1, 12), None);
        assert_eq!(erased("000044444444", 0, 1), None);
    }

    #[test]
    fn a_position_leads_to_its_copy_or_to_the_last_one_before_it() {
        let lineage = lineage();
        let next_sequence = |position: String| lineage.end_of(&position).map(|end| end.next_sequence);
        for sequence in 12..=16 {
            assert_eq!(next_sequence(position_in(&lineage, sequence)), Some(sequence + 1));
        }
        assert_eq!(next_sequence(text(PREFIXES[0], 1, 99)), Some(14));
        assert_eq!(next_sequence(text(PREFIXES[0], 1, 9)), Some(0));
        assert_eq!(next_sequence(text("000233333333", 0, 20)), Some(21));
        assert_eq!(next_sequence(text("000044444444", 0, 1)), None);
    }
}
