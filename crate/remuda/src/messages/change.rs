//! Edits and reactions, and their effect on messages (`spec/CONVERSATIONS.md`). It does no I/O.

use std::collections::BTreeMap;

use remuda_position::outbox::OutboxEntry;
use remuda_wire::{Bytes32, Remedy};
use serde::de::DeserializeOwned;
use serde::Deserialize;
use serde_json::{json, Value};

use super::{position, unsent, Entry, Reaction, State};
use crate::{Client, Failure};

/// In UTF-16 code units, as JavaScript counts.
const MAX_REACTION_LENGTH: usize = 64;

/// A record of a companion lane.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "Value")]
pub struct Change {
    message: Target,
    content: Content,
}

/// Any member can use an id, so the author is part of a message's name. `None` is the owner.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Target {
    id: String,
    author: Option<String>,
}

#[derive(Clone, Debug)]
enum Content {
    Edit(Value),
    Reaction { reaction: String, is_on: bool },
}

impl TryFrom<Value> for Change {
    type Error = &'static str;

    fn try_from(json: Value) -> Result<Self, Self::Error> {
        parse(json).ok_or("the record is neither an edit nor a reaction")
    }
}

fn parse(mut json: Value) -> Option<Change> {
    let target = &json["message"];
    let author = Option::deserialize(target.get("author")?).ok()?;
    let message = Target { id: target["id"].as_str()?.to_owned(), author };
    if let Some(edit) = json.get_mut("edit") {
        return Some(Change { message, content: Content::Edit(edit.take()) });
    }
    let reaction = json["reaction"].as_str().filter(|it| is_reaction(it))?.to_owned();
    Some(Change { message, content: Content::Reaction { reaction, is_on: json["isOn"].as_bool()? } })
}

impl Change {
    /// The id of its message.
    pub fn message_id(&self) -> &str {
        &self.message.id
    }
}

/// Takes an entry of a companion lane on a stream with authors.
pub fn is_change_of(client: &Client, entry: &OutboxEntry, message_id: Bytes32) -> bool {
    let content = unsent::open(entry, client.keyring().as_deref(), true);
    let change = content.and_then(|it| serde_json::from_slice::<Change>(&it.bytes).ok());
    change.is_some_and(|it| it.message.id == message_id.to_string())
}

fn is_reaction(text: &str) -> bool {
    (1..=MAX_REACTION_LENGTH).contains(&text.encode_utf16().count())
}

/// Whether a member or the owner is known to have signed it.
fn has_signer<T>(entry: &Entry<T>) -> bool {
    entry.author.is_some() || entry.is_owner
}

fn target_of<T>(entry: &Entry<T>) -> Option<Target> {
    has_signer(entry).then(|| Target { id: entry.id.to_string(), author: entry.author.clone() })
}

/// Only its author edits a message, and only a member reacts.
fn is_allowed(change: &Entry<Change>) -> bool {
    match change.data.content {
        Content::Edit(_) => has_signer(change) && change.author == change.data.message.author,
        Content::Reaction { .. } => change.author.is_some(),
    }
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
    let Target { id, author } = user.and(target_of(entry)).ok_or_else(unsigned)?;
    let mut name = json!({ "id": id, "author": author });
    if let Some(position) = &entry.position {
        name["position"] = position::of_record(position).into();
    }
    Ok(name)
}

/// The changes that count, by message and in their order.
pub struct Changes<'a>(BTreeMap<&'a Target, Vec<&'a Entry<Change>>>);

impl<'a> Changes<'a> {
    pub fn new(all: impl Iterator<Item = &'a Entry<Change>>) -> Self {
        let mut by_message = BTreeMap::<_, Vec<_>>::new();
        for change in all.filter(|change| is_allowed(change)) {
            by_message.entry(&change.data.message).or_default().push(change);
        }
        Self(by_message)
    }

    fn of<T>(&self, entry: &Entry<T>) -> &[&'a Entry<Change>] {
        target_of(entry).and_then(|target| self.0.get(&target)).map_or(&[], Vec::as_slice)
    }

    pub fn apply<T: DeserializeOwned>(&self, entry: &mut Entry<T>) {
        let changes = self.of(entry);
        let parsed = |change: &&Entry<Change>| match &change.data.content {
            Content::Edit(data) => Some((T::deserialize(data).ok()?, change.created_at_ms)),
            Content::Reaction { .. } => None,
        };
        if let Some((data, at_ms)) = changes.iter().rev().find_map(parsed) {
            (entry.data, entry.edited_at_ms) = (data, Some(at_ms));
        }
        entry.reactions = reactions_of(changes);
        // A failure comes first, because it needs the user.
        let states = || [&entry.state].into_iter().chain(changes.iter().map(|change| &change.state));
        let open = states().find(|it| is_failed(it)).or_else(|| states().find(|it| **it == State::Unsent));
        entry.state = open.cloned().unwrap_or(State::Confirmed);
    }

    /// The part of the outbox that dismissing a message takes back. `state` is that of the message alone.
    pub fn to_dismiss<T>(&self, entry: &Entry<T>, state: &State) -> Dismissal {
        let changes = self.of(entry);
        let only_failed = !is_failed(state) && changes.iter().any(|change| is_failed(&change.state));
        let goes = |state: &State| if only_failed { is_failed(state) } else { *state != State::Confirmed };
        let changes = changes.iter().filter(|change| goes(&change.state)).map(|change| change.key.clone());
        Dismissal { changes: changes.collect(), has_message: goes(state) }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub struct Dismissal {
    /// The keys of the changes.
    pub changes: Vec<String>,
    /// Whether the message itself goes.
    pub has_message: bool,
}

const fn is_failed(state: &State) -> bool {
    matches!(state, State::Failed(_))
}

fn reactions_of(changes: &[&Entry<Change>]) -> Vec<Reaction> {
    // The index of the change that has brought each text, and each of its users.
    let mut present = BTreeMap::<&str, (usize, BTreeMap<&str, usize>)>::new();
    for (at, change) in changes.iter().enumerate() {
        let (Content::Reaction { reaction, is_on }, Some(user)) = (&change.data.content, &change.author) else {
            continue;
        };
        let (_, users) = present.entry(reaction).or_insert((at, BTreeMap::new()));
        if *is_on {
            users.entry(user).or_insert(at);
        } else {
            users.remove(user.as_str());
        }
        if users.is_empty() {
            present.remove(reaction.as_str());
        }
    }
    let reactions = present.into_iter().map(|(reaction, (at, users))| {
        let users = in_order(users.into_iter().map(|(user, at)| (at, user.to_owned())));
        (at, Reaction { reaction: reaction.to_owned(), users })
    });
    in_order(reactions)
}

fn in_order<T>(numbered: impl Iterator<Item = (usize, T)>) -> Vec<T> {
    BTreeMap::from_iter(numbered).into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `at` becomes its key and its date.
    fn entry<T: DeserializeOwned>(at: usize, json: &Value) -> Option<Entry<T>> {
        Some(Entry {
            key: at.to_string(),
            id: crate::access::decode(json, "id").unwrap_or(Bytes32::ZERO),
            author: json["author"].as_str().map(str::to_owned),
            is_owner: json["isOwner"] == true,
            data: T::deserialize(&json["data"]).ok()?,
            created_at_ms: at.try_into().unwrap(),
            edited_at_ms: None,
            reactions: Vec::new(),
            state: state(json["state"].as_str().unwrap_or("confirmed")),
            lane_id: Bytes32::ZERO,
            record_id: None,
            position: None,
        })
    }

    fn state(name: &str) -> State {
        match name {
            "unsent" => State::Unsent,
            "failed" => State::Failed(Failure::stalled()),
            _ => State::Confirmed,
        }
    }

    fn entries<T: DeserializeOwned>(list: &Value) -> Vec<Entry<T>> {
        list.as_array().unwrap().iter().enumerate().filter_map(|(at, json)| entry(at, json)).collect()
    }

    fn message_of(author: Option<&str>) -> Entry<String> {
        entry(0, &json!({ "author": author, "data": "old" })).unwrap()
    }

    #[test]
    fn the_crate_passes_the_vectors_of_changes() {
        let vectors: Value = serde_json::from_str(include_str!("../../../../pkg/test/vectors/changes.json")).unwrap();
        let cases = vectors["cases"].as_array().unwrap();
        assert!(!cases.is_empty());
        for case in cases {
            let (changes, messages) = (entries(&case["changes"]), entries::<String>(&case["messages"]));
            let expected = case["expected"].as_array().unwrap();
            assert_eq!(messages.len(), expected.len());
            for (mut entry, expected) in messages.into_iter().zip(expected) {
                Changes::new(changes.iter()).apply(&mut entry);
                let reactions = entry.reactions.iter().map(|it| json!({ "reaction": it.reaction, "users": it.users }));
                let shown = json!([entry.data, entry.edited_at_ms, Value::from_iter(reactions)]);
                assert_eq!(
                    shown,
                    json!([expected["data"], expected["edit"], expected["reactions"]]),
                    "{}",
                    case["name"]
                );
                assert_eq!(entry.state, state(expected["state"].as_str().unwrap()), "{}", case["name"]);
            }
        }
    }

    #[test]
    fn a_change_that_readers_would_ignore_is_refused() {
        let code = |result: Result<String, Failure>| result.unwrap_err().code;
        let (adas, unchecked) = (message_of(Some("ada")), message_of(None));
        assert_eq!(code(edit(&adas, Some("ben"), "1")), "client/not-author");
        assert_eq!(code(edit(&Entry { is_owner: true, ..message_of(None) }, Some("ben"), "1")), "client/not-author");
        assert_eq!(code(edit(&unchecked, None, "1")), "misuse/argument");
        assert_eq!(code(reaction(&unchecked, Some("ben"), "+", true)), "misuse/argument");
        for text in [String::new(), "😀".repeat(33)] {
            assert_eq!(code(reaction(&adas, Some("ben"), &text, true)), "misuse/argument");
        }
    }

    #[test]
    fn a_dismissal_takes_a_message_with_its_changes_or_only_the_changes_that_show() {
        let message = message_of(Some("ada"));
        let data: Value = serde_json::from_str(&edit(&message, Some("ada"), r#""new""#).unwrap()).unwrap();
        let dismissal = |own: &str, states: &[&str]| {
            let changes = states.iter().map(|state| json!({ "author": "ada", "data": data, "state": state }));
            let changes = entries(&changes.collect());
            let Dismissal { changes, has_message } = Changes::new(changes.iter()).to_dismiss(&message, &state(own));
            (has_message, changes.concat())
        };
        assert_eq!(dismissal("unsent", &["unsent", "unsent"]), (true, "01".into()));
        assert_eq!(dismissal("failed", &["failed", "unsent"]), (true, "01".into()));
        assert_eq!(dismissal("unsent", &["unsent", "failed"]), (false, "1".into()));
        assert_eq!(dismissal("confirmed", &["confirmed", "unsent"]), (false, "1".into()));
        assert_eq!(dismissal("confirmed", &["confirmed"]), (false, String::new()));
    }
}
