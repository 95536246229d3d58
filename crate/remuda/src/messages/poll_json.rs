//! The JSON of the inbox route (`spec/CONVERSATIONS.md`).

use remuda_verify::authors::point_after;
use serde::Deserialize;
use serde_json::json;

use crate::authors::place_before;
use crate::inbox::{Cursor, LaneState, News, Question};
use crate::store_request::store_failure;
use crate::{parse_id, Failure};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Answer {
    cursor: String,
    is_reset: bool,
    rows: Vec<Row>,
    begun: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    lane: String,
    unread: u64,
    mark: String,
    end: String,
    companion_end: String,
}

pub fn request(question: &Question, counts: bool, wait_ms: u64) -> Vec<u8> {
    let lanes: Vec<_> = question.lanes.iter().map(ToString::to_string).collect();
    let marks: Vec<_> = question.marks.iter().map(|(lane, point)| (lane.to_string(), place_before(*point))).collect();
    let since = question.since.as_deref();
    json!({ "lanes": lanes, "marks": marks, "since": since, "counts": counts, "waitMs": wait_ms }).to_string().into()
}

pub fn news(bytes: &[u8]) -> Result<News, Failure> {
    let answer: Answer =
        serde_json::from_slice(bytes).map_err(|error| store_failure(&format!("the inbox: {error}")))?;
    answer.news().ok_or_else(|| store_failure("the inbox: a lane, a place or the cursor is malformed"))
}

impl Answer {
    fn news(self) -> Option<News> {
        Some(News {
            cursor: Some(Cursor::new(self.cursor).ok()?),
            is_reset: self.is_reset,
            rows: self.rows.iter().map(Row::state).collect::<Option<_>>()?,
            begun: self.begun.iter().map(|lane| parse_id(lane)).collect::<Option<_>>()?,
        })
    }
}

impl Row {
    fn state(&self) -> Option<LaneState> {
        Some(LaneState {
            lane: parse_id(&self.lane)?,
            unread: self.unread,
            mark: point_after(&self.mark)?,
            end: point_after(&self.end)?,
            companion_end: point_after(&self.companion_end)?,
        })
    }
}
