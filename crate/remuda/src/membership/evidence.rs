//! Decides whose the changes of an unconfirmed page are. Only evidence speaks against the page's user.
//!
//! The evidence is another user, another `sessionId`, or a 401 before a change. A renewed cookie or token is none.
//! The `signIns` of `vectors/access.json` are the table.

use crate::access::rules::Json;

/// A `sessionId` from `authorize`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignIn {
    /// Identifies the owner's key. Digests under different keys cannot be compared.
    pub name: String,
    /// The digest of the `sessionId` under that key.
    pub digest: String,
}

impl SignIn {
    /// `None` for any other value.
    pub fn read(json: &impl Json) -> Option<Self> {
        Some(Self { name: json.text_of("name")?, digest: json.text_of("digest")? })
    }
}

/// The user and the sign-in of one answer.
#[derive(Clone, Debug, Default)]
pub struct Identity {
    /// `None` from an endpoint that has only one user.
    pub user: Option<String>,
    /// `None` unless `authorize` has given a `sessionId`.
    pub sign_in: Option<SignIn>,
}

impl Identity {
    /// Takes an answer, or the package's row of a page.
    pub fn read(json: &impl Json) -> Self {
        Self { user: json.text_of("user"), sign_in: json.member("signIn").and_then(|it| SignIn::read(&it)) }
    }
}

/// The facts about the changes of one page.
#[derive(Clone, Debug, Default)]
pub struct Evidence {
    /// That of the page's last answer.
    pub identity: Identity,
    /// The application or a confirmation has established that the changes are that user's.
    pub is_known: bool,
    /// The page has taken a change after a 401.
    pub follows_refusal: bool,
    /// The endpoint has named another user in this browser since, or the user has left the question open.
    pub is_contested: bool,
    /// The user has said that the changes are another's.
    pub is_disowned: bool,
}

impl Evidence {
    /// Takes the package's row of a page, or a stored answer.
    pub fn read(json: &impl Json) -> Self {
        let flag = |name| json.member(name).and_then(|it| it.flag()) == Some(true);
        Self {
            identity: Identity::read(json),
            is_known: flag("isKnown"),
            follows_refusal: flag("isSignedOut"),
            is_contested: flag("isContested") || flag("isDisputed"),
            is_disowned: json.text_of("verdict").as_deref() == Some("discard"),
        }
    }

    /// Whether the user of a fresh answer counts as the author. Otherwise that user must be asked.
    pub fn is_by(&self, fresh: &Identity) -> bool {
        if self.identity.user != fresh.user || self.is_disowned {
            return false;
        }
        self.is_known || !(self.is_contested || self.has_sign_in_ended(fresh))
    }

    /// A 401 is no evidence if the same `sessionId` has returned after it.
    fn has_sign_in_ended(&self, fresh: &Identity) -> bool {
        match (&self.identity.sign_in, &fresh.sign_in) {
            (Some(before), Some(after)) if before.name == after.name => before.digest != after.digest,
            _ => self.follows_refusal,
        }
    }
}

#[cfg(all(test, feature = "access"))]
mod tests {
    use serde_json::{json, Value};

    use super::*;

    fn is_by(earlier: &Value, fresh: &Value) -> bool {
        Evidence::read(&earlier).is_by(&Identity::read(&fresh))
    }

    #[test]
    fn every_vector_gets_its_outcome() {
        let file: Value = serde_json::from_str(include_str!("../../../../vectors/access.json")).unwrap();
        let vectors = file["signIns"].as_array().unwrap();
        assert!(vectors.len() > 8);
        for vector in vectors {
            assert_eq!(is_by(&vector["stored"], &vector["answer"]), vector["continues"], "{}", vector["name"]);
        }
    }

    #[test]
    fn a_known_user_needs_no_question_unless_the_changes_are_disowned() {
        let alice = json!({ "user": "alice" });
        for doubt in ["isContested", "isDisputed", "isSignedOut"] {
            assert!(!is_by(&json!({ "user": "alice", doubt: true }), &alice));
            assert!(is_by(&json!({ "user": "alice", doubt: true, "isKnown": true }), &alice));
        }
        assert!(!is_by(&json!({ "user": "bob", "isKnown": true }), &alice));
        assert!(!is_by(&json!({ "user": "alice", "isKnown": true, "verdict": "discard" }), &alice));
    }
}
