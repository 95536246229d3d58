//! Tells tokens and sign-ins apart. Only their digests are stored.

use base64::prelude::{Engine, BASE64_URL_SAFE_NO_PAD};
use serde_json::{json, Value};
use sha2::{Digest, Sha256};

use crate::membership::evidence::SignIn;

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

impl SignIn {
    pub(super) fn to_json(&self) -> Value {
        json!({ "name": self.name, "digest": self.digest })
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
}
