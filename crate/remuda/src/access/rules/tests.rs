//! Runs `vectors/access.json`. `pkg/test/access-vectors.test.ts` runs it too.

use serde_json::Value;

use super::*;

/// The file's answer with these members replaced. A null member is removed.
fn answer(file: &Value, changes: &Value) -> Value {
    let mut answer = file["answer"].as_object().unwrap().clone();
    answer.extend(changes.as_object().unwrap().clone());
    answer.retain(|_, value| !value.is_null());
    if let Some(grant) = answer.get_mut("grant") {
        *grant = file["grants"].get(grant.as_str().unwrap()).unwrap_or(grant).clone();
    }
    answer.into()
}

fn outcome(file: &Value, vector: &Value) -> &'static str {
    let given = &vector["reply"];
    let body = given.get("answer").map(|changes| answer(file, changes)).or_else(|| given.get("json").cloned());
    let redirect = given["redirectedTo"].as_str().map(|address| Redirect {
        address: address.to_owned(),
        page: given["html"].as_str().unwrap_or_default().to_owned(),
        is_token_known: vector["isTokenKnown"] == true,
    });
    let kind = classify(&Reply {
        status: given["status"].as_u64().unwrap().try_into().unwrap(),
        is_html: given["html"].is_string(),
        body: body.as_ref(),
        redirect,
        is_check: vector["isCheck"] == true,
        is_local: vector["isLocal"] == true,
    });
    let Some(stored) = vector.get("stored").filter(|_| kind == Kind::Answer) else { return kind.name() };
    admit(&Seat::read(&&answer(file, stored)).unwrap(), &Seat::read(&&body.unwrap()).unwrap()).name()
}

#[test]
fn every_vector_gets_its_outcome() {
    let file: Value = serde_json::from_str(include_str!("../../../../../vectors/access.json")).unwrap();
    let vectors = file["vectors"].as_array().unwrap();
    assert!(vectors.len() > 60);
    for vector in vectors {
        assert_eq!(outcome(&file, vector), vector["expect"], "{}", vector["name"]);
    }
}
