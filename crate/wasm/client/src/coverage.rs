//! The lane reader for a page. A point is its place and its digest in hexadecimal, and the start of a stream is empty.

use js_sys::{Array, Uint8Array};
use remuda_verify::coverage::{
    denies, is_whole_import, Coverage, ImportedItem, LaneReader, Mark, Point, Request, Step, Verdict,
};
use remuda_web::driver::decode_claim;
use remuda_wire::lane::LaneEvent;
use remuda_wire::range::StreamPoint;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::archive::place_before;
use crate::client::Client;
use crate::object::Builder;
use crate::options::{flag, object, optional, text, texts};
use crate::thrown::bad_argument;

type AddPoint = fn(&mut Coverage, Point);

#[wasm_bindgen]
impl Client {
    /// The `{ lane, metadataHash }` of a lane event.
    ///
    /// # Errors
    /// Throws a `decode/…`.
    #[wasm_bindgen(js_name = laneEvent)]
    pub fn lane_event(&self, bytes: &Uint8Array) -> Result<JsValue, JsValue> {
        let LaneEvent { lane_id, metadata_hash, .. } = object(&bytes.to_vec())?;
        Ok(Builder::new().with("lane", &lane_id).with("metadataHash", &metadata_hash).build())
    }

    /// Whether a claim says that a lane has no record at a place. `at` is the place followed by the lane.
    ///
    /// # Errors
    /// Throws `misuse/argument` or a `decode/…`.
    pub fn denies(&self, claim: &str, at: &str) -> Result<bool, JsValue> {
        let Point { position, digest: lane } = point(at)?;
        Ok(decode_claim(claim).is_some_and(|claim| denies(&claim, lane, position)))
    }

    /// Whether the stored items of a subscription have their whole lane. It takes `{ items, hasBase }`, and works in every tab.
    ///
    /// # Errors
    /// Throws `misuse/argument`.
    #[wasm_bindgen(js_name = judgeImport)]
    pub fn judge_import(&self, import: &JsValue) -> Result<bool, JsValue> {
        let item = |name: &String| match name.as_str() {
            "record" => ImportedItem::Record,
            "snapshot" => ImportedItem::Snapshot,
            _ => ImportedItem::Missing,
        };
        let items: Vec<_> = texts(import, "items")?.iter().map(item).collect();
        Ok(is_whole_import(&items, flag(import, "hasBase")))
    }

    /// Judges lanes by the `steps` of a replay, and returns `{ verdicts, next }`. It works in every tab.
    /// Each lane is `{ goal, end, proven, isUnprovable, claimed, unreadable, skipped, skipsProven, steps }`.
    /// Its own `steps` are optional, and count for no other lane.
    ///
    /// # Errors
    /// Throws `misuse/argument` or a `decode/…`.
    #[wasm_bindgen(js_name = judgeLanes)]
    pub fn judge_lanes(&self, lanes: &Array, steps: &Array) -> Result<JsValue, JsValue> {
        let (mut reader, mut goals) = (LaneReader::default(), Vec::new());
        for lane in lanes.iter() {
            let mut coverage = Coverage::default();
            let field = |name| point(&text(&lane, name)?);
            let (goal, proven) = (field("goal")?, field("proven")?);
            coverage.add_snapshot(field("end")?, Mark { proven, is_unprovable: flag(&lane, "isUnprovable") });
            let lists: [(_, AddPoint); 3] = [
                ("claimed", Coverage::add_claimed),
                ("unreadable", Coverage::add_unreadable),
                ("skipped", Coverage::add_skipped),
            ];
            for (name, add) in lists {
                for end in texts(&lane, name)? {
                    add(&mut coverage, point(&end)?);
                }
            }
            for own in optional(&lane, "steps").iter().flat_map(Array::from) {
                if let Step::Batch(link) = step(own)? {
                    coverage.add_batch(link);
                }
            }
            reader.add_lane(
                coverage,
                goal,
                if flag(&lane, "skipsProven") { proven.position } else { StreamPoint::START },
            );
            goals.push(goal);
        }
        for shared in steps.iter() {
            reader.take(step(shared)?);
        }
        let (verdicts, next) = reader.finish();
        Ok(Builder::new()
            .with_value("verdicts", &verdicts.into_iter().zip(goals).map(verdict).collect::<Array>())
            .with("next", &next.map(request))
            .build())
    }
}

fn step(bytes: JsValue) -> Result<Step, JsValue> {
    Step::import(&Uint8Array::from(bytes).to_vec()).map_err(|_| malformed())
}

fn request(Request { after, through }: Request) -> JsValue {
    Builder::new().with("after", &point_text(after)).with("through", &place_before(through)).build()
}

fn verdict((verdict, goal): (Verdict, Point)) -> JsValue {
    let kind = match verdict {
        Verdict::Proven => "proven",
        Verdict::Expired => "expired",
        Verdict::Pending { .. } => "pending",
        Verdict::Forked => "forked",
        Verdict::Mixed => "mixed",
    };
    let mark = verdict.mark(goal).map(|Mark { proven, is_unprovable }| {
        Builder::new().with("proven", &point_text(proven)).with("isUnprovable", &is_unprovable).build()
    });
    Builder::new().with("kind", kind).with("mark", &mark).build()
}

/// A place names the last record, and a position the next one.
pub fn point(text: &str) -> Result<Point, JsValue> {
    if text.is_empty() {
        return Ok(Point::START);
    }
    let Point { position, digest } = object(&hex::decode(text).map_err(|_| malformed())?)?;
    Ok(Point { position: position.next(), digest })
}

/// The position after a place.
pub fn position_after(place: &str) -> Result<StreamPoint, JsValue> {
    if place.is_empty() {
        return Ok(StreamPoint::START);
    }
    object(&hex::decode(place).map_err(|_| malformed())?).map(StreamPoint::next)
}

pub fn point_text(point: Point) -> String {
    if point == Point::START {
        return String::new();
    }
    place_before(point.position) + &hex::encode(point.digest.0)
}

fn malformed() -> JsValue {
    bad_argument("a step or a point is malformed")
}
