use super::*;
use crate::lists::change::{Changes, Dismissal};
use crate::lists::list::{Line, Record, Signer};
use crate::messages::{Lineage, State};

type Data = Option<Rc<String>>;

/// `at` becomes its fingerprint and its date.
fn line(at: usize, json: &Value, Parsed { data, change, .. }: Parsed<Data>) -> Line<Data> {
    let message_id = crate::access::decode(json, "id").unwrap_or(Bytes32::ZERO);
    Line {
        data,
        change,
        number: 0,
        record: Record { lane_id: Bytes32::ZERO, message_id, id: None },
        fingerprint: at.try_into().unwrap(),
        twins: 0,
        signer: Signer { author: json["author"].as_str().map(str::to_owned), is_owner: json["isOwner"] == true },
        created_at_ms: at.try_into().unwrap(),
        state: state(json["state"].as_str().unwrap_or("confirmed")),
        hidden: None,
        is_unchecked: false,
    }
}

fn state(name: &str) -> State {
    match name {
        "unsent" => State::Unsent,
        "failed" => State::Failed(Failure::stalled()),
        _ => State::Confirmed,
    }
}

fn message(json: &Value) -> Line<Data> {
    line(0, json, Parsed { data: json["data"].as_str().map(|it| Rc::new(it.into())), change: None, refusal: None })
}

fn changes(list: &Value) -> Vec<Line<Data>> {
    let parsed = |(at, json): (usize, &Value)| line(at, json, parse(json["data"].to_string().as_bytes()));
    list.as_array().unwrap().iter().enumerate().map(parsed).collect()
}

fn entry(message: &Line<Data>, changes: &[Line<Data>]) -> Entry<String> {
    Entry::of(Changes::new(changes.iter()).apply(message), &Lineage::first(Bytes32::ZERO)).unwrap().unshared()
}

fn message_of(author: Option<&str>) -> Entry<String> {
    entry(&message(&json!({ "author": author, "data": "old" })), &[])
}

#[test]
fn a_list_passes_the_vectors_of_changes() {
    let vectors: Value = serde_json::from_str(include_str!("changes.json")).unwrap();
    let cases = vectors["cases"].as_array().unwrap();
    assert!(!cases.is_empty());
    for case in cases {
        let (messages, expected) = (case["messages"].as_array().unwrap(), case["expected"].as_array().unwrap());
        assert_eq!(messages.len(), expected.len());
        for (json, expected) in messages.iter().zip(expected) {
            let entry = entry(&message(json), &changes(&case["changes"]));
            let reactions = entry.reactions.iter().map(|it| json!({ "reaction": it.reaction, "users": it.users }));
            let shown = json!([entry.data, entry.edited_at_ms, Value::from_iter(reactions)]);
            assert_eq!(shown, json!([expected["data"], expected["edit"], expected["reactions"]]), "{}", case["name"]);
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
    let data: Value = serde_json::from_str(&edit(&message_of(Some("ada")), Some("ada"), r#""new""#).unwrap()).unwrap();
    let dismissal = |own: &str, states: &[&str]| {
        let given = states.iter().map(|state| json!({ "author": "ada", "data": data, "state": state }));
        let message = message(&json!({ "author": "ada", "data": "old", "state": own }));
        let Dismissal { changes, has_message } = Changes::new(changes(&given.collect()).iter()).to_dismiss(&message);
        (has_message, changes.into_iter().map(|(_, at)| at).collect::<Vec<_>>())
    };
    assert_eq!(dismissal("unsent", &["unsent", "unsent"]), (true, vec![0, 1]));
    assert_eq!(dismissal("failed", &["failed", "unsent"]), (true, vec![0, 1]));
    assert_eq!(dismissal("unsent", &["unsent", "failed"]), (false, vec![1]));
    assert_eq!(dismissal("confirmed", &["confirmed", "unsent"]), (false, vec![1]));
    assert_eq!(dismissal("confirmed", &["confirmed"]), (false, vec![]));
}
