//! The requests that need no count: a place further on in a lane, and the marks that a copy takes along.

use std::collections::BTreeMap;

use remuda_wire::grant::StreamGrant;
use remuda_wire::Canonical;
use serde::Deserialize;
use serde_json::{json, Value};

use super::marks;
use super::records::Lane;
use crate::documents::{is_document, parse_lane, parse_place, require_lane, text, Denied};
use crate::env::Env;
use crate::quota::Member;

/// The most records that one request may pass.
const MAX_COUNT: usize = 10_000;
/// The most lanes whose marks one request may list.
const MAX_LANES: usize = 256;

#[derive(Deserialize)]
struct Seek {
    lane: String,
    after: String,
    count: usize,
}

/// The place of the last of the next `count` records after a place.
///
/// # Errors
/// For a malformed request or a lane outside the grant.
pub fn seek(env: &Env, grant: &StreamGrant, body: &[u8]) -> Result<Value, Denied> {
    let Seek { lane, after, count } = serde_json::from_slice(body).map_err(Denied::malformed)?;
    let (lane, after) = (Lane::new(env, parse_lane(&lane)?), parse_place(after.as_bytes())?);
    require_lane(grant, &lane.id)?;
    let (mut left, mut reached) = (count.clamp(1, MAX_COUNT), None);
    for part in lane.parts(&*env.store, after) {
        let records = lane.records(&*env.store, part?.end)?;
        for (place, _) in records.into_iter().filter(|(place, _)| Some(*place) > after).take(left) {
            left -= 1;
            reached = Some(place);
        }
        if left == 0 {
            break;
        }
    }
    Ok(json!({ "place": text(reached) }))
}

/// Every member's mark in each of the listed lanes. It writes nothing, so it also serves a stream that can only be read.
///
/// # Errors
/// For a malformed request.
pub fn list_marks(env: &Env, body: &[u8]) -> Result<Value, Denied> {
    let lanes: Vec<String> = serde_json::from_slice(body).map_err(Denied::malformed)?;
    if lanes.len() > MAX_LANES {
        return Err(Denied::malformed(format!("a request has at most {MAX_LANES} lanes")));
    }
    let mut rows = Vec::new();
    for name in lanes {
        let lane = Lane::new(env, parse_lane(&name)?);
        if is_document(env, lane.id)? {
            continue;
        }
        let mut places = BTreeMap::from_iter(marks::of_lane(&*env.store, lane.id)?);
        let mut before = None;
        for part in lane.parts(&*env.store, None) {
            let part = part?;
            for (member, place) in marks::of_senders(&part, before) {
                let known = places.entry(member).or_insert(place);
                *known = place.max(*known);
            }
            before = Some(part.end);
        }
        places.remove(&Member::NOBODY);
        let row = |(member, place): (Member, _)| json!([name, hex::encode(member.to_bytes()), text(Some(place))]);
        rows.extend(places.into_iter().map(row));
    }
    Ok(Value::Array(rows))
}
