//! The route `summary`, by which a reader proves documents of any age.

use remuda_wire::grant::StreamGrant;
use remuda_wire::range::StreamPoint;
use remuda_wire::summary::SummaryProof;
use serde::Deserialize;

use crate::broker::Broker;
use crate::documents::{parse_lane, parse_place, require_lane, Denied};

/// An answer opens at most this many batches of one lane.
const LANE_BATCHES: usize = 1_024;
/// It opens no further lane once it has this many batches.
const ALL_BATCHES: usize = 8_192;
const MAX_LANES: usize = 1_024;
const MAX_POINTS: usize = 4_096;

#[derive(Deserialize)]
struct Query {
    /// Each lane with the place after which the reader needs its batches.
    lanes: Vec<(String, String)>,
    /// Other places whose checkpoints the reader wants to compare, ascending.
    points: Vec<String>,
}

/// The opening that a query asks for, or its first part. `None` if the stream has no summary.
///
/// # Errors
/// For a malformed query or a lane outside the grant, and when the store fails.
pub fn read(broker: &Broker, grant: &StreamGrant, body: &[u8]) -> Result<Option<SummaryProof>, Denied> {
    let query: Query = serde_json::from_slice(body).map_err(Denied::malformed)?;
    let mut lanes = Vec::new();
    for (lane, after) in query.lanes.iter().take(MAX_LANES) {
        let lane = parse_lane(lane)?;
        require_lane(grant, &lane)?;
        lanes.push((lane, point_after(after)?));
    }
    let points = query.points.iter().take(MAX_POINTS).map(|it| point_after(it)).collect::<Result<Vec<_>, _>>()?;
    Ok(super::open(broker, |opener| {
        let Some(mut opener) = opener else { return Ok(None) };
        let mut opened = 0;
        for (lane, after) in lanes {
            if opened < ALL_BATCHES {
                opened += opener.open_lane(lane, after..opener.summary.end, LANE_BATCHES)?;
                opener.open_point(after)?;
            }
        }
        points.into_iter().try_for_each(|point| opener.open_point(point))?;
        opener.finish().map(Some)
    })?)
}

fn point_after(place: &str) -> Result<StreamPoint, Denied> {
    Ok(parse_place(place.as_bytes())?.map_or(StreamPoint::START, |place| place.start().next()))
}
