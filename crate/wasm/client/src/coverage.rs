//! The lane reader for a page. A point is its place and its digest in hexadecimal, and the start of a stream is empty.

use js_sys::{Array, Uint8Array};
use remuda_verify::coverage::{Coverage, LaneReader, Link, Point, Verdict};
use remuda_wire::range::StreamPoint;
use remuda_wire::Canonical;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::client::Client;
use crate::object::Builder;
use crate::options::{flag, object, text, texts};
use crate::thrown::bad_argument;

#[wasm_bindgen]
impl Client {
    /// Judges lanes by the `links` and the `floor` of a replay, and returns `{ verdicts, next }`. It works in every tab.
    /// Each lane is `{ goal, end, proven, isUnprovable, claimed, unreadable }`.
    ///
    /// # Errors
    /// Throws `misuse/argument` or a `decode/…`.
    #[wasm_bindgen(js_name = judgeLanes)]
    pub fn judge_lanes(&self, lanes: &Array, links: &Array, floor: &str) -> Result<JsValue, JsValue> {
        let mut reader = LaneReader::default();
        for lane in lanes.iter() {
            let mut coverage = Coverage::default();
            let field = |name| point(&text(&lane, name)?);
            coverage.add_snapshot(field("end")?, field("proven")?, flag(&lane, "isUnprovable"));
            for end in texts(&lane, "claimed")? {
                coverage.add_claimed(point(&end)?);
            }
            for end in texts(&lane, "unreadable")? {
                coverage.add_unreadable(point(&end)?);
            }
            reader.add_lane(coverage, field("goal")?);
        }
        for link in links.iter() {
            reader.take_batch(Link::import(&Uint8Array::from(link).to_vec()).map_err(|_| malformed())?);
        }
        if !floor.is_empty() {
            reader.take_floor(decode::<StreamPoint>(floor)?.next());
        }
        let (verdicts, next) = reader.finish();
        Ok(Builder::new()
            .with_value("verdicts", &verdicts.into_iter().map(verdict).collect::<Array>())
            .with("next", &next.map(point_text))
            .build())
    }
}

fn verdict(verdict: Verdict) -> JsValue {
    let kind = |name: &str| Builder::new().with("kind", name);
    match verdict {
        Verdict::Proven => kind("proven"),
        Verdict::Expired => kind("expired"),
        Verdict::Pending { after, is_unprovable } => {
            kind("pending").with("after", &point_text(after)).with("isUnprovable", &is_unprovable)
        }
        Verdict::Forked => kind("forked"),
        Verdict::Mixed => kind("mixed"),
    }
    .build()
}

/// A place names the last record, and a position the next one.
fn point(text: &str) -> Result<Point, JsValue> {
    if text.is_empty() {
        return Ok(Point::START);
    }
    let Point { position, digest } = decode(text)?;
    Ok(Point { position: position.next(), digest })
}

fn point_text(mut point: Point) -> String {
    if point == Point::START {
        return String::new();
    }
    point.position.next_sequence = point.position.next_sequence.saturating_sub(1);
    hex::encode(point.to_bytes())
}

fn decode<T: Canonical>(text: &str) -> Result<T, JsValue> {
    object(&hex::decode(text).map_err(|_| malformed())?)
}

fn malformed() -> JsValue {
    bad_argument("a link or a point is malformed")
}
