//! The answer of an access endpoint, parsed once.

use remuda_verify::redirection::{Predecessor, Redirection};
use remuda_verify::secret::SecretBytes;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::grant::StreamGrant;
use remuda_wire::{Bytes32, Canonical, Refusal, Remedy};
use serde_json::Value;

use super::rules::{Json, Seat};
use super::sign_in::Token;
use super::stored::DEFAULT_USER;
use crate::membership::evidence::{Identity, SignIn};
use crate::{Failure, Keyring, OwnerFacts};

#[derive(Clone)]
pub struct Answer {
    pub grant: StreamGrant,
    pub class: DeliveryClass,
    pub provider_key: Bytes32,
    /// The key that signs erasure orders.
    pub authority: Option<Bytes32>,
    /// The base URL of chain reads. It may be relative to the endpoint.
    pub node: String,
    /// The provider's transport URL without TLS. Used on loopback only.
    pub endpoint: Option<String>,
    /// `None` for an unencrypted stream.
    pub data_keys: Option<Vec<DataKey>>,
    /// `None` from an endpoint that has only one user.
    pub named_user: Option<String>,
    pub redirection: Option<Redirection>,
    /// Whether records of a predecessor had expired before the owner copied it.
    pub has_copied_floor: bool,
    /// Null for a stream without authors.
    pub authors: Value,
    /// `None` on a real chain.
    pub facts: Option<Facts>,
    /// Sent back with later requests. An endpoint that has no `authorize` gives none.
    pub renewal_token: Option<String>,
    /// `None` unless `authorize` has given a `sessionId`.
    pub sign_in: Option<SignIn>,
    pub device: Device,
    /// The answer and its `device`, for storing them.
    pub json: Value,
}

/// The facts that this device has added to an answer when it arrived.
#[derive(Clone)]
pub struct Device {
    /// The token that obtained the answer.
    pub token: Option<Token>,
    /// The endpoint has answered this browser's cookies with a 401 since.
    pub is_signed_out: bool,
    /// The owner's clock minus this device's.
    pub owner_offset_ms: Option<i64>,
    /// How far this device's clock was ahead of the grant's date.
    pub ahead_ms: u64,
}

impl Device {
    fn parse(json: &Value) -> Self {
        Self {
            token: Token::parse(&json["token"]),
            is_signed_out: json["isSignedOut"] == true,
            owner_offset_ms: json["ownerOffsetMs"].as_i64(),
            ahead_ms: json["aheadMs"].as_u64().unwrap_or(0),
        }
    }

    /// Whether the endpoint gave the answer for this very token.
    pub fn has_token(&self, token: Option<&Token>) -> bool {
        token.is_some() && token == self.token.as_ref()
    }
}

#[derive(Clone)]
pub struct DataKey {
    pub generation: u64,
    pub key: SecretBytes,
}

/// The owner's word on a stream.
#[derive(Clone)]
pub struct Facts {
    /// The part that never changes while a client is open.
    pub fixed: OwnerFacts,
    /// Only records from before this time can have expired.
    pub expired_before_ms: Option<u64>,
    /// Whether the provider must show the receipt before a floor.
    pub has_predecessors: bool,
    /// The floors through this sequence lack that receipt.
    pub undated_floor: u64,
    /// The owner has accepted the loss of the records before this point.
    pub accepted_floor: Option<String>,
    /// The records from this point on are too young to have expired.
    pub retained_from: Option<String>,
}

/// The part of a stream's answers that a device stores for its successor.
pub struct StoredAnswer {
    pub grant: StreamGrant,
    pub redirection: Option<Redirection>,
    /// It also has the place maps.
    pub redirection_json: Value,
    /// Every key that an answer for this stream has had.
    pub data_keys: Vec<DataKey>,
    pub has_authors: bool,
    /// [`Facts::expired_before_ms`], or zero.
    pub expired_before_ms: u64,
    /// The owner's time, or zero.
    pub now_ms: u64,
}

impl Answer {
    pub fn parse(json: Value) -> Result<Self, Failure> {
        let grant: StreamGrant = decode(&json, "grant")?;
        if grant.stream_id != decode(&json, "streamId")? {
            return Err(invalid("streamId"));
        }
        Ok(Self {
            grant,
            class: class(&json),
            provider_key: decode(&json, "providerKey")?,
            authority: optional(&json, "authority")?,
            node: text(&json, "node")?.to_owned(),
            endpoint: json["endpoint"].as_str().map(str::to_owned),
            data_keys: data_keys(&json)?,
            named_user: json["user"].as_str().map(str::to_owned),
            redirection: redirection(&json),
            has_copied_floor: has_copied_floor(&json),
            authors: json["authors"].clone(),
            facts: json.get("facts").map(Facts::parse).transpose()?,
            renewal_token: json["renewalToken"].as_str().map(str::to_owned),
            // Release 0.8.0 stored it as the first cookie.
            sign_in: SignIn::read(&json.get("signIn").unwrap_or(&json["cookies"][0])),
            device: Device::parse(&json["device"]),
            json,
        })
    }

    pub fn seat(&self) -> Seat {
        let newest_key = self.keys().iter().map(|key| key.generation).max();
        Seat { user: self.named_user.clone(), stream_id: self.stream_id(), newest_key, grant: self.grant.clone() }
    }

    pub fn identity(&self) -> Identity {
        Identity { user: self.named_user.clone(), sign_in: self.sign_in.clone() }
    }

    pub fn stream_id(&self) -> Bytes32 {
        self.grant.stream_id
    }

    pub fn user(&self) -> &str {
        self.named_user.as_deref().unwrap_or(DEFAULT_USER)
    }

    /// The number of the owner's erasure orders.
    pub fn erasures(&self) -> u64 {
        self.json["facts"]["erasures"].as_u64().unwrap_or(0)
    }

    pub fn keys(&self) -> &[DataKey] {
        self.data_keys.as_deref().unwrap_or_default()
    }
}

impl Facts {
    fn parse(json: &Value) -> Result<Self, Failure> {
        let admin_key = |key| decode_value(key, "adminKeys");
        let admin_keys = json["adminKeys"].as_array().map(|keys| keys.iter().map(admin_key).collect());
        let fixed = OwnerFacts {
            provider_key: decode(json, "providerKey")?,
            delivery_class: class(json),
            rotation_key: optional(json, "rotationKey")?,
            admin_keys: admin_keys.transpose()?,
        };
        Ok(Self {
            fixed,
            expired_before_ms: json["expiredBeforeMs"].as_u64(),
            has_predecessors: json["hasPredecessors"] == true,
            undated_floor: json["undatedFloor"].as_u64().unwrap_or(0),
            accepted_floor: json["acceptedFloor"].as_str().map(str::to_owned),
            retained_from: json["retainedFrom"].as_str().map(str::to_owned),
        })
    }
}

impl StoredAnswer {
    pub fn parse(json: &Value) -> Result<Self, Failure> {
        Ok(Self {
            grant: decode(json, "grant")?,
            redirection: redirection(json),
            redirection_json: json["redirection"].clone(),
            data_keys: data_keys(json)?.unwrap_or_default(),
            has_authors: json["hasAuthors"] == true,
            expired_before_ms: json["facts"]["expiredBeforeMs"].as_u64().unwrap_or(0),
            now_ms: json["facts"]["nowMs"].as_u64().unwrap_or(0),
        })
    }

    /// `None` for a stream without data keys.
    pub fn keyring(&self) -> Result<Option<Keyring>, Failure> {
        keyring(&self.data_keys)
    }
}

impl Json for &Value {
    fn member(&self, name: &str) -> Option<Self> {
        self.get(name).filter(|value| !value.is_null())
    }

    fn text(&self) -> Option<String> {
        self.as_str().map(str::to_owned)
    }

    fn number(&self) -> Option<f64> {
        self.as_f64()
    }

    fn flag(&self) -> Option<bool> {
        self.as_bool()
    }

    fn items(&self) -> Option<Vec<Self>> {
        Some(self.as_array()?.iter().collect())
    }
}

fn keyring(keys: &[DataKey]) -> Result<Option<Keyring>, Failure> {
    let mut keyring: Option<Keyring> = None;
    for DataKey { generation, key } in keys {
        keyring.get_or_insert_default().insert(*generation, key.clone())?;
    }
    Ok(keyring)
}

fn data_keys(json: &Value) -> Result<Option<Vec<DataKey>>, Failure> {
    let data_key = |entry| {
        let generation = text(entry, "generation")?.parse().map_err(|_| invalid("generation"))?;
        Ok(DataKey { generation, key: SecretBytes::new(decode::<Bytes32>(entry, "key")?.0) })
    };
    json["dataKeys"].as_array().map(|keys| keys.iter().map(data_key).collect()).transpose()
}

fn class(json: &Value) -> DeliveryClass {
    if json["class"] == "fast" {
        DeliveryClass::Fast
    } else {
        DeliveryClass::Standard
    }
}

/// A malformed statement proves nothing, so it counts as none.
fn redirection(json: &Value) -> Option<Redirection> {
    let given = &json["redirection"];
    let predecessor = |it: &Value| {
        Some(Predecessor { stream_id: decode(it, "streamId").ok()?, is_copied_by_id: it["isCopiedById"] == true })
    };
    let signature = |it: &Value| Some((decode(it, "adminKey").ok()?, decode(it, "signature").ok()?));
    Some(Redirection {
        context: json["context"].as_str()?.to_owned(),
        stream_id: decode(json, "streamId").ok()?,
        issued_at_ms: given["issuedAtMs"].as_u64()?,
        predecessors: given["predecessors"].as_array()?.iter().map(predecessor).collect::<Option<_>>()?,
        signatures: given["signatures"].as_array()?.iter().map(signature).collect::<Option<_>>()?,
    })
}

fn has_copied_floor(json: &Value) -> bool {
    let maps = json["redirection"]["places"]["maps"].as_array();
    maps.is_some_and(|maps| maps.iter().any(|map| map["floor"] != ""))
}

pub fn text<'a>(json: &'a Value, name: &str) -> Result<&'a str, Failure> {
    json[name].as_str().ok_or_else(|| invalid(name))
}

pub fn decode<T: Canonical>(json: &Value, name: &str) -> Result<T, Failure> {
    decode_value(&json[name], name)
}

fn optional<T: Canonical>(json: &Value, name: &str) -> Result<Option<T>, Failure> {
    (!json[name].is_null()).then(|| decode(json, name)).transpose()
}

fn decode_value<T: Canonical>(value: &Value, name: &str) -> Result<T, Failure> {
    let bytes = value.as_str().and_then(|digits| hex::decode(digits).ok()).ok_or_else(|| invalid(name))?;
    T::from_bytes(&bytes).map_err(|error| Failure::from(Refusal::from(error)).with_version(bytes.first().copied()))
}

pub fn invalid(name: &str) -> Failure {
    let meaning = format!("The access endpoint's answer has no valid `{name}`. Check its URL.");
    Failure::new("client/access-invalid", Remedy::FixRequest, &meaning)
}
