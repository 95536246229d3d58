//! The JSON of edits and reactions (`spec/CONVERSATIONS.md`).

use std::rc::Rc;

use remuda_position::outbox::OutboxEntry;
use remuda_wire::{Bytes32, Remedy};
use serde::de::DeserializeOwned;
use serde::Deserialize;
use serde_json::{json, Value};

use super::{position, Entry};
use crate::lists::change::{Change, Content};
use crate::lists::{own, Parsed};
use crate::{Client, Failure};

/// In UTF-16 code units, as JavaScript counts.
const MAX_REACTION_LENGTH: usize = 64;

/// Parses a record of a companion lane. The data is that of an edit.
pub fn parse<T: DeserializeOwned>(content: &[u8]) -> Parsed<Option<Rc<T>>> {
    let refusal = Some("the record is neither an edit nor a reaction".to_owned());
    let parsed = serde_json::from_slice(content).ok().and_then(|json| parse_json(&json));
    parsed.unwrap_or(Parsed { data: None, change: None, refusal })
}

fn parse_json<T: DeserializeOwned>(json: &Value) -> Option<Parsed<Option<Rc<T>>>> {
    let target = &json["message"];
    let (id, author) = (target["id"].as_str()?, Option::deserialize(target.get("author")?).ok()?);
    let data = json.get("edit").map(|edit| T::deserialize(edit).ok().map(Rc::new));
    let content = match data {
        Some(Some(_)) => Content::Edit,
        Some(None) => Content::RefusedEdit,
        None => {
            let reaction = json["reaction"].as_str().filter(|it| is_reaction(it))?.to_owned();
            Content::Reaction { reaction, is_on: json["isOn"].as_bool()? }
        }
    };
    Some(Parsed { data: data.flatten(), change: Change::new(id, author, content), refusal: None })
}

/// Takes an entry of a companion lane on a stream with authors.
pub fn is_change_of(client: &Client, entry: &OutboxEntry, message_id: Bytes32) -> bool {
    let content = own::open(entry, client.keyring().as_deref(), true);
    content.and_then(|it| parse::<()>(&it.bytes).change).is_some_and(|change| change.message_id == message_id)
}

fn is_reaction(text: &str) -> bool {
    (1..=MAX_REACTION_LENGTH).contains(&text.encode_utf16().count())
}

/// The payload of an edit that `user` makes. `data` is the JSON of the new message.
pub fn edit<T>(entry: &Entry<T>, user: Option<&str>, data: &str) -> Result<String, Failure> {
    let target = name_of(entry, user)?;
    if entry.author.as_deref() != user {
        let meaning = "Only its author can change this message. Offer the action only for the user's own messages.";
        return Err(Failure::new("client/not-author", Remedy::FixRequest, meaning));
    }
    Ok(format!(r#"{{"message":{target},"edit":{data}}}"#))
}

/// The payload of a reaction that `user` makes.
pub fn reaction<T>(entry: &Entry<T>, user: Option<&str>, reaction: &str, is_on: bool) -> Result<String, Failure> {
    if !is_reaction(reaction) {
        return Err(Failure::argument("Pass a reaction of 1 to 64 characters."));
    }
    Ok(json!({ "message": name_of(entry, user)?, "reaction": reaction, "isOn": is_on }).to_string())
}

/// Without a `user`, the stream has no authors.
fn name_of<T>(entry: &Entry<T>, user: Option<&str>) -> Result<Value, Failure> {
    let unsigned = || Failure::argument("Pass a message that a known author has signed, on a stream with authors.");
    let has_signer = entry.author.is_some() || entry.is_owner;
    user.filter(|_| has_signer).ok_or_else(unsigned)?;
    let mut name = json!({ "id": entry.id.to_string(), "author": entry.author });
    if let Some(position) = &entry.position {
        name["position"] = position::of_record(position).into();
    }
    Ok(name)
}

#[cfg(test)]
mod tests;
