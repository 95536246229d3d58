//! What JavaScript passes in: topics, scopes, messages.

use std::collections::BTreeSet;

use js_sys::Array;
use remuda_streaming::Topic;
use remuda_topics::position::consumer::Scope;
use remuda_topics::position::message::{MessageKind, NewMessage};
use remuda_wasm_js::options::{bytes, digest, member, optional, optional_text, text, unprefixed};
use remuda_wasm_js::thrown::{bad_argument, thrown};
use remuda_wire::Bytes32;
use wasm_bindgen::{JsCast, JsValue};

/// A topic in hexadecimal, its kind first.
pub fn topic(hexadecimal: &str) -> Result<Topic, JsValue> {
    let bytes = hex::decode(unprefixed(hexadecimal))
        .map_err(|_| bad_argument("A topic must be hexadecimal. Make it with `topicOf`."))?;
    Topic::from_bytes(&bytes).map_err(|refused| thrown(&refused.into()))
}

/// A list of topics.
pub fn topics(list: &JsValue) -> Result<Vec<Topic>, JsValue> {
    let list: &Array = list
        .dyn_ref()
        .ok_or_else(|| bad_argument("`topics` and `groups` must be lists. Write a single topic as `[topic]`."))?;
    list.iter().map(|name| topic(&name.as_string().unwrap_or_default())).collect()
}

/// The groups of which messages are wanted; every group, where it is null.
pub fn scope(groups: &JsValue) -> Result<Scope, JsValue> {
    if groups.is_null() || groups.is_undefined() {
        return Ok(Scope::AllGroups);
    }
    Ok(Scope::Groups(topics(groups)?.into_iter().collect::<BTreeSet<_>>()))
}

/// Messages that processing or an import makes deliverable. One without an id has `default_id`, where there is one.
pub fn messages(of: &JsValue, group: Option<Topic>, default_id: Option<Bytes32>) -> Result<Vec<NewMessage>, JsValue> {
    let Some(list) = optional(of, "messages") else { return Ok(Vec::new()) };
    let list: Array = list.dyn_into().map_err(|_| bad_argument("`messages` must be a list"))?;
    let message = |message: JsValue| {
        let id = optional_text(&message, "id")?.map(|id| digest(&id, "id")).transpose()?;
        let group = match group {
            Some(group) => group,
            None => topic(&text(&message, "group")?)?,
        };
        Ok(NewMessage {
            stable_id: id.or(default_id).ok_or_else(|| bad_argument("a message must have an `id`"))?,
            kind: match optional_text(&message, "kind")?.as_deref() {
                None | Some("application") => MessageKind::Application,
                Some("membership-change") => MessageKind::MembershipChange,
                Some(_) => return Err(bad_argument("`kind` must be \"application\" or \"membership-change\"")),
            },
            group,
            disappears_at_ms: optional(&message, "disappearsAtMs")
                .map(|_| milliseconds(&message, "disappearsAtMs"))
                .transpose()?,
            content: bytes(&message, "content")?,
        })
    };
    list.iter().map(message).collect()
}

/// A whole number of milliseconds.
pub fn milliseconds(options: &JsValue, name: &str) -> Result<u64, JsValue> {
    let number = member(options, name).as_f64().filter(|number| (0.0..=9.0e15).contains(number));
    #[expect(clippy::as_conversions, reason = "the only way from a float, exact in this range")]
    number
        .map(|number| number as u64)
        .ok_or_else(|| bad_argument(&format!("`{name}` must be a number of milliseconds, zero or more")))
}
