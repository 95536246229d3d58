//! Tells tokens and sign-ins apart. Only their digests are stored.

use base64::prelude::{Engine, BASE64_URL_SAFE_NO_PAD};
use serde_json::{json, Value};
use sha2::{Digest, Sha256};

/// The digests of a token and of the user whom it names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    pub digest: String,
    pub subject: String,
}

impl Token {
    /// The issuer and subject of a JSON Web Token outlast its renewal. Any other token stands for itself.
    pub fn new(token: &str) -> Self {
        let claims = token.split('.').nth(1).and_then(|part| BASE64_URL_SAFE_NO_PAD.decode(part).ok());
        let claims: Value = claims.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default();
        let has_subject = !claims["sub"].is_null() && claims["sub"] != "";
        let subject = if has_subject { json!([claims["iss"], claims["sub"]]).to_string() } else { token.to_owned() };
        Self { digest: digest(token), subject: digest(&subject) }
    }

    pub fn parse(json: &Value) -> Option<Self> {
        Some(Self { digest: json[0].as_str()?.to_owned(), subject: json[1].as_str()?.to_owned() })
    }

    pub fn to_json(&self) -> Value {
        json!([self.digest, self.subject])
    }
}

/// A `sessionId` from `authorize`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignIn {
    /// Identifies the owner's key. Digests under different keys cannot be compared.
    name: String,
    digest: String,
}

impl SignIn {
    pub fn parse(json: &Value) -> Option<Self> {
        Some(Self { name: json["name"].as_str()?.to_owned(), digest: json["digest"].as_str()?.to_owned() })
    }

    pub fn to_json(&self) -> Value {
        json!({ "name": self.name, "digest": self.digest })
    }
}

/// Whether there is evidence that the sign-in of an answer has ended before a later one.
/// A 401 between them is such evidence, unless the same `sessionId` has returned.
pub fn has_ended(before: Option<&SignIn>, after: Option<&SignIn>, was_refused: bool) -> bool {
    match before.zip(after).filter(|(before, after)| before.name == after.name) {
        Some((before, after)) => before.digest != after.digest,
        None => was_refused,
    }
}

/// The SHA-256 of a text, in hexadecimal.
pub fn digest(text: &str) -> String {
    hex::encode(Sha256::digest(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn jwt(subject: &str, signature: &str) -> Token {
        let claims = BASE64_URL_SAFE_NO_PAD.encode(json!({ "iss": "app", "sub": subject }).to_string());
        Token::new(&format!("head.{claims}.{signature}"))
    }

    #[test]
    fn a_renewed_token_has_the_same_subject() {
        assert_eq!(jwt("alice", "1").subject, jwt("alice", "2").subject);
        assert_ne!(jwt("alice", "1").subject, jwt("bob", "1").subject);
    }

    #[test]
    fn only_another_session_id_or_a_401_ends_a_sign_in() {
        let sign_in = |name, digest| SignIn::parse(&json!({ "name": name, "digest": digest }));
        let first = sign_in("key", "first");
        for (after, expected) in [
            (sign_in("key", "first"), [false, false]),
            (sign_in("key", "second"), [true, true]),
            (sign_in("other key", "second"), [false, true]),
            (None, [false, true]),
        ] {
            assert_eq!(
                [false, true].map(|was_refused| has_ended(first.as_ref(), after.as_ref(), was_refused)),
                expected
            );
        }
    }
}
