//! A user's requests to erase a message. Each stays stored until the device has applied the erasure, or it is refused.

use remuda_position::StoreError;
use remuda_verify::redirection::Predecessor;
use remuda_web::Notes;
use remuda_wire::preimage::lane_id;
use remuda_wire::Bytes32;
use serde::{Deserialize, Serialize};
use serde_json::{json, Value};

use super::answer::decode;
use super::stored::parse;
use crate::membership::evidence::{Evidence, Identity, SignIn};
use crate::succession::copy_nonce;

const REQUEST: &[u8] = b"erase/";

#[derive(Clone, Debug)]
pub struct EraseRequest {
    pub stream_id: Bytes32,
    pub lane_id: Bytes32,
    pub message_id: Bytes32,
    /// `None` for a message that was not confirmed.
    pub position: Option<String>,
    pub doubt: Option<Doubt>,
}

/// The facts about a request of a page that did not know its user.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Doubt {
    pub since_ms: u64,
    /// That of the page's last answer.
    pub sign_in: Option<Value>,
    pub follows_refusal: bool,
    /// The endpoint has named another user in this browser since.
    pub is_contested: bool,
}

impl Doubt {
    /// Whether there is evidence that somebody else has made the request. `now` is the sign-in of a fresh answer.
    pub fn needs_user(&self, now: Option<&SignIn>) -> bool {
        let Self { follows_refusal, is_contested, .. } = *self;
        let identity = Identity { user: None, sign_in: self.sign_in.as_ref().and_then(|it| SignIn::read(&it)) };
        let evidence = Evidence { identity, follows_refusal, is_contested, ..Evidence::default() };
        !evidence.is_by(&Identity { user: None, sign_in: now.cloned() })
    }
}

impl EraseRequest {
    pub async fn all(notes: &Notes) -> Result<Vec<Self>, StoreError> {
        notes.list(REQUEST).await?.iter().map(|note| Self::parse(&parse(note)?).ok_or(StoreError::Corrupt)).collect()
    }

    fn parse(json: &Value) -> Option<Self> {
        Some(Self {
            stream_id: decode(json, "streamId").ok()?,
            lane_id: decode(json, "lane").ok()?,
            message_id: decode(json, "id").ok()?,
            position: json["position"].as_str().map(str::to_owned),
            doubt: Option::deserialize(&json["doubt"]).ok()?,
        })
    }

    pub fn name(&self) -> String {
        format!("{}{}{}", self.stream_id, self.lane_id, self.message_id)
    }

    fn key(&self) -> Vec<u8> {
        [REQUEST, self.name().as_bytes()].concat()
    }

    pub async fn save(&self, notes: &Notes) -> Result<(), StoreError> {
        let json = json!({
            "streamId": self.stream_id.to_string(),
            "lane": self.lane_id.to_string(),
            "id": self.message_id.to_string(),
            "position": self.position,
            "doubt": self.doubt,
        });
        notes.write([(self.key(), Some(json.to_string().into_bytes()))]).await
    }

    pub async fn delete(&self, notes: &Notes) -> Result<(), StoreError> {
        notes.write([(self.key(), None)]).await
    }

    /// Its lane in the current stream. `nonces` are those of the named lanes.
    pub fn lane_in(&self, current: &Bytes32, nonces: &[Bytes32], predecessors: &[Predecessor]) -> Option<Bytes32> {
        if self.stream_id == *current || self.lane_id.is_zero() {
            return Some(self.lane_id);
        }
        let named = nonces.iter().copied().find(|nonce| lane_id(&self.stream_id, nonce) == self.lane_id);
        Some(lane_id(current, &named.or_else(|| copy_nonce(predecessors, &self.stream_id, self.lane_id))?))
    }
}

/// Notes that the endpoint has named another user than the one of these notes.
pub async fn contest(notes: &Notes) -> Result<(), StoreError> {
    for mut request in EraseRequest::all(notes).await? {
        if let Some(doubt) = &mut request.doubt {
            doubt.is_contested = true;
            request.save(notes).await?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_evidence_of_another_person_makes_a_request_wait_for_the_user() {
        let sign_in = |digest: &str| json!({ "name": "key", "digest": digest });
        let doubt = Doubt { since_ms: 0, sign_in: Some(sign_in("a")), follows_refusal: false, is_contested: false };
        let [same, other] = ["a", "b"].map(|digest| SignIn::read(&&sign_in(digest)));
        assert!(!doubt.needs_user(same.as_ref()) && !doubt.needs_user(None));
        assert!(doubt.needs_user(other.as_ref()));
        assert!(Doubt { follows_refusal: true, ..doubt.clone() }.needs_user(None));
        assert!(Doubt { is_contested: true, ..doubt }.needs_user(same.as_ref()));
    }
}
