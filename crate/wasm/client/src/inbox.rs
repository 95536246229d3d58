//! The exports of [`remuda::inbox`]. The page calls them itself, in `pkg/src/inbox/lanes.ts`.

use js_sys::{Array, JsString, Uint8Array};
use remuda::authors::place_before;
use remuda::inbox::{Cursor, Inbox, LaneState, Last, News};
use remuda::lists::Ends;
use remuda_wire::grant::StreamGrant;
use remuda_wire::scope::LaneScope;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::endpoint::point;
use crate::object::{time_ms, Builder, ToJs};
use crate::options::{bytes, digest, flag, member, object, optional, text, unsigned};
use crate::thrown::bad_argument;

/// The rules of one inbox. A method with a result throws `misuse/argument` for a malformed value.
#[wasm_bindgen]
pub struct InboxRules(Inbox);

#[wasm_bindgen]
#[allow(clippy::missing_errors_doc, missing_docs, reason = "each converts for the method of `Inbox` with its name")]
impl InboxRules {
    /// Takes `{ stored, grant, mayHaveExpired }`.
    #[wasm_bindgen(constructor)]
    pub fn new(given: &JsValue) -> Result<InboxRules, JsValue> {
        Ok(Self(Inbox::new(&bytes(given, "stored")?, scope(given)?, flag(given, "mayHaveExpired"))))
    }

    pub fn add(&mut self, name: String, id: &str) -> Result<(), JsValue> {
        self.0.add(name, digest(id, "lane")?);
        Ok(())
    }

    pub fn remove(&mut self, name: &str) {
        self.0.remove(name);
    }

    /// Takes `{ grant }`.
    #[wasm_bindgen(js_name = setScope)]
    pub fn set_scope(&mut self, given: &JsValue) -> Result<(), JsValue> {
        self.0.set_scope(scope(given)?);
        Ok(())
    }

    pub fn deny(&mut self, name: &str) {
        self.0.deny(name);
    }

    #[wasm_bindgen(js_name = wantsGrant)]
    pub fn wants_grant(&mut self) -> bool {
        self.0.wants_grant()
    }

    /// Takes `{ place }`.
    #[wasm_bindgen(js_name = isUnmarked)]
    pub fn is_unmarked(&self, name: &str, mark: &JsValue) -> Result<bool, JsValue> {
        Ok(self.0.is_unmarked(name, point(mark, "place")?))
    }

    /// Takes `{ place }`.
    pub fn mark(&mut self, name: &str, mark: &JsValue) -> Result<(), JsValue> {
        self.0.mark(name, point(mark, "place")?);
        Ok(())
    }

    #[wasm_bindgen(js_name = hasUnsentMarks)]
    pub fn has_unsent_marks(&self) -> bool {
        self.0.has_unsent_marks()
    }

    pub fn question(&mut self) -> JsValue {
        let question = self.0.question();
        let (lanes, marks) = (Array::new(), Array::new());
        for lane in &question.lanes {
            lanes.push(&lane.to_js());
        }
        for (lane, point) in &question.marks {
            marks.push(&Array::of2(&lane.to_js(), &place_before(*point).to_js()));
        }
        let since = question.since.as_deref();
        Builder::new().with_value("lanes", &lanes).with_value("marks", &marks).with("since", &since).build()
    }

    /// Returns `{ hasChanged, mustStore }`.
    pub fn take(&mut self, answer: &JsValue) -> Result<JsValue, JsValue> {
        let news = news(answer)?;
        Ok(Builder::new().with("hasChanged", &self.0.take(&news)).with("mustStore", &!news.is_empty()).build())
    }

    #[wasm_bindgen(js_name = toStore)]
    pub fn bytes_to_store(&mut self, stored: &Uint8Array) -> Uint8Array {
        self.0.bytes_to_store(&stored.to_vec())[..].into()
    }

    pub fn due(&self) -> Array {
        self.0.due().map(JsString::from).collect()
    }

    /// Returns `{ end, companionEnd }`, or null.
    pub fn wanted(&self, name: &str) -> JsValue {
        let Some(ends) = self.0.wanted(name) else { return JsValue::NULL };
        Builder::new().with("end", &place_before(ends.lane)).with("companionEnd", &place_before(ends.companion)).build()
    }

    /// Takes `{ last?: { position, place }, ends? }`.
    pub fn show(&mut self, name: &str, preview: &JsValue) -> Result<(), JsValue> {
        let last = optional(preview, "last").map(|it| last(&it)).transpose()?;
        let ends = optional(preview, "ends").map(|it| ends(&it)).transpose()?;
        self.0.show(name, last, ends);
        Ok(())
    }

    pub fn outdate(&mut self, name: &str) {
        self.0.outdate(name);
    }

    /// Each is `[name, unread]`.
    pub fn rows(&self) -> Array {
        self.0.rows().map(|(name, unread)| Array::of2(&name.to_js(), &time_ms(unread))).collect()
    }

    #[wasm_bindgen(js_name = isCaughtUp)]
    pub fn is_caught_up(&self) -> bool {
        self.0.is_caught_up()
    }
}

pub fn ends(given: &JsValue) -> Result<Ends, JsValue> {
    Ok(Ends { lane: point(given, "end")?, companion: point(given, "companionEnd")? })
}

fn scope(given: &JsValue) -> Result<LaneScope, JsValue> {
    Ok(object::<StreamGrant>(&bytes(given, "grant")?)?.lane_scope)
}

fn last(given: &JsValue) -> Result<Last, JsValue> {
    Ok(Last { position: text(given, "position")?, end: point(given, "place")? })
}

fn news(answer: &JsValue) -> Result<News, JsValue> {
    let cursor = Cursor::new(text(answer, "cursor")?).map_err(|_| bad_argument("`cursor` is too long"))?;
    let mut news = News { cursor: Some(cursor), is_reset: flag(answer, "isReset"), ..News::default() };
    for row in Array::from(&member(answer, "rows")).iter() {
        let Ends { lane: end, companion: companion_end } = ends(&row)?;
        let lane = digest(&text(&row, "lane")?, "lane")?;
        news.rows.push(LaneState {
            lane,
            unread: unsigned(&row, "unread")?,
            mark: point(&row, "mark")?,
            end,
            companion_end,
        });
    }
    for lane in Array::from(&member(answer, "begun")).iter() {
        news.begun.push(digest(&lane.as_string().unwrap_or_default(), "begun")?);
    }
    Ok(news)
}
