//! Since when snapshots cover the edits of each document. A copy passes this to its successor, which then hides the
//! same edits at the same time (`spec/SNAPSHOTS.md`).

use std::collections::BTreeMap;

use anyhow::Result;
use remuda_store::Read;
use remuda_wire::Bytes32;
use serde::{Deserialize, Serialize};

use super::hiding::{self, CHECKED, DUE};
use super::versions::VERSIONS;
use super::{parse_lane, parse_place, text, Denied};
use crate::env::Env;
use crate::lane_index::{Place, BATCHES};
use crate::table::Table;

/// The batch through which a snapshot of an earlier stream has covered a lane, by that snapshot's time and the lane.
const INHERITED: Table<(u64, Bytes32), Place> = Table::new("inherited-ages");
/// The time of edits that are hidden or due.
const OLD: u64 = 0;

/// The body of both routes.
#[derive(Debug, Deserialize, Serialize)]
pub struct Ages {
    ages: Vec<Age>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Age {
    lane: String,
    through: String,
    since_ms: u64,
}

/// A snapshot from before `old_before_ms` counts as old, also if upkeep has not visited it, as after a restore.
pub(crate) fn list(source: &dyn Read, old_before_ms: u64) -> Result<Ages> {
    let old = CHECKED.all(source).chain(DUE.all(source)).map(|row| row.map(|(lane, place)| (lane, OLD, place)));
    let own = VERSIONS.all(source).map(|row| row.map(|((lane, _), it)| (lane, it.stored_at_ms, it.place)));
    let inherited = INHERITED.all(source).map(|row| row.map(|((since_ms, lane), place)| (lane, since_ms, place)));
    let mut places = BTreeMap::new();
    for row in old.chain(own).chain(inherited) {
        let (lane, since_ms, place) = row?;
        let known = places.entry((lane, if since_ms < old_before_ms { OLD } else { since_ms })).or_insert(place);
        *known = place.max(*known);
    }
    let describe = |((lane, since_ms), place): ((Bytes32, u64), Place)| Age {
        lane: lane.to_string(),
        through: text(Some(place)),
        since_ms,
    };
    Ok(Ages { ages: places.into_iter().map(describe).collect() })
}

/// Takes the ages of copied edits. Each names a record, and holds for that record's whole batch.
///
/// # Errors
/// For a malformed body, and when the store fails.
pub fn inherit(env: &Env, body: &[u8]) -> Result<(), Denied> {
    let Ages { ages } = serde_json::from_slice(body).map_err(Denied::malformed)?;
    env.store.write(|transaction| {
        for Age { lane, through, since_ms } in ages {
            let (lane, record) = (parse_lane(&lane)?, parse_place(through.as_bytes())?);
            let record = record.ok_or_else(|| Denied::malformed("an age names no record"))?;
            let Some(((_, place), _)) = BATCHES.first(transaction, (lane, record)..=(lane, Place::LAST))? else {
                continue;
            };
            let key = (since_ms.min(env.now_ms()), lane);
            if since_ms == OLD {
                hiding::note_old_snapshot(transaction, lane, place)?;
            } else if INHERITED.get(transaction, key)? < Some(place) {
                INHERITED.put(transaction, key, &place);
            }
        }
        Ok(())
    })
}

/// Makes the edits due that a snapshot has covered since before `old_before_ms`.
pub(super) fn expire(env: &Env, old_before_ms: u64) -> Result<()> {
    for row in INHERITED.range(&*env.store, (0, Bytes32::ZERO)..=(old_before_ms, Bytes32::ZERO)) {
        let (key @ (_, lane), place) = row?;
        env.store.write(|transaction| {
            INHERITED.delete(transaction, key);
            hiding::note_old_snapshot(transaction, lane, place)
        })?;
    }
    Ok(())
}
