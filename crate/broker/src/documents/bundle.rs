//! The answers of `heads`, `get` and `history` in one, so that a document opens in one request.

use remuda_wire::archive::SnapshotFile;
use remuda_wire::claim::HeadClaim;
use remuda_wire::grant::Verb;
use remuda_wire::preimage::lane_id;
use remuda_wire::{Bytes32, Canonical, Writer};
use serde::Deserialize;

use super::heads::{self, Heads, LaneHead};
use super::hiding::Sight;
use super::versions::Version;
use super::{files, history, parse_lane, parse_place, text, Denied, Place};
use crate::broker::Broker;
use crate::grant::AdmittedGrant;
use crate::table::size;

/// No snapshot is added beyond this size, and no page once it is reached. The reader asks for those by themselves.
const BUNDLE_BYTES: u64 = 4 << 20;
/// Each document repeats the checkpoints of a replay. More documents than this share them in a subscription.
const MAX_REPLAYS: usize = 4;

#[derive(Deserialize)]
struct Query {
    #[serde(flatten)]
    heads: heads::Query,
    open: Vec<Wanted>,
}

/// A document whose content is wanted.
#[derive(Deserialize)]
struct Wanted {
    #[serde(flatten)]
    name: Name,
    /// The place through which the reader has the document.
    after: String,
}

/// A page cannot derive a lane's id before its WebAssembly has loaded, so it may give the lane's nonce.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
enum Name {
    Lane(String),
    Nonce(String),
}

/// Answers a JSON query with its heads, and then a snapshot and a page for each document. Each part follows its length.
///
/// # Errors
/// As [`heads::read`].
pub fn read(
    broker: &Broker,
    caller: &AdmittedGrant,
    body: &[u8],
    sign: impl FnOnce(&[Bytes32]) -> anyhow::Result<Option<HeadClaim>>,
) -> Result<Vec<u8>, Denied> {
    let Query { heads: mut query, open } = serde_json::from_slice(body).map_err(Denied::malformed)?;
    let resolve = |Wanted { name, after }: &Wanted| -> Result<_, Denied> {
        let lane = match name {
            Name::Lane(lane) => parse_lane(lane)?,
            Name::Nonce(nonce) => lane_id(&caller.grant.stream_id, &parse_lane(nonce)?),
        };
        Ok((lane, parse_place(after.as_bytes())?))
    };
    let wanted = open.iter().map(resolve).collect::<Result<Vec<_>, _>>()?;
    for lanes in [&mut query.lanes, &mut query.documents] {
        lanes.splice(..0, wanted.iter().map(|(lane, _)| lane.to_string()));
    }
    let heads = heads::answer(broker, caller, &query, sign)?;
    let mut writer = Writer::new();
    add(&mut writer, &serde_json::to_vec(&heads).map_err(anyhow::Error::from)?);
    let mut room = if caller.grant.verbs.contains(Verb::Replay) { BUNDLE_BYTES } else { 0 };
    for ((lane, after), head) in wanted.iter().zip(&heads.lanes) {
        let reader = Reader {
            broker,
            sight: Sight::of(&caller.grant),
            heads: &heads,
            head,
            lane: *lane,
            may_replay: wanted.len() <= MAX_REPLAYS,
        };
        for part in reader.contents(*after, room)? {
            room = room.saturating_sub(size(part.len()));
            add(&mut writer, &part);
        }
    }
    Ok(writer.as_slice().to_vec())
}

fn add(writer: &mut Writer, part: &[u8]) {
    writer.length(part.len());
    writer.raw(part);
}

/// Takes the steps that the reader of one document would take after these heads.
struct Reader<'a> {
    broker: &'a Broker,
    sight: Sight,
    heads: &'a Heads,
    head: &'a LaneHead,
    lane: Bytes32,
    may_replay: bool,
}

impl Reader<'_> {
    /// The snapshot and the page after it. A part that is not needed, or has no room, is empty.
    fn contents(&self, mut after: Option<Place>, room: u64) -> anyhow::Result<[Vec<u8>; 2]> {
        let Self { broker, sight, heads, head, lane, may_replay } = *self;
        let is_near = |place| text(place) >= heads.replay_from && text(place) >= head.expired;
        let [mut snapshot, mut page] = [Vec::new(), Vec::new()];
        if room == 0 {
            return Ok([snapshot, page]);
        }
        if !is_near(after) && head.last > text(after) && head.snapshot > text(after) {
            if Version::list(&*broker.env.store, lane)?.last().is_none_or(|(_, version)| version.bytes > room) {
                return Ok([snapshot, page]);
            }
            snapshot = files::get(&broker.env, lane, None)?;
            if !snapshot.is_empty() {
                after = Some(Place::of(&SnapshotFile::from_bytes(&snapshot)?.receipt));
            }
        }
        let batches = match after.filter(|_| is_near(after)) {
            Some(place) if may_replay => Some(history::replay(broker, lane, place)?),
            None if head.last > text(after) => Some(history::page(broker, sight, lane, after)?),
            _ => None,
        };
        if let Some(batches) = batches.filter(|it| !it.batches.is_empty()) {
            page = batches.to_bytes();
        }
        Ok([snapshot, page])
    }
}
