//! The arguments, events and errors of a call to a stream actor or to the key manager.

use std::fmt;

use remuda_watchtower::cbor::{decode, map, Map, Value};
use remuda_watchtower::StreamId;

/// The address of an account.
pub type Account = [u8; 20];

/// The result of a call.
pub type Outcome<T = Map> = Result<T, Refusal>;

/// An error code of CIP-7 with its fields. `NO_STREAM` and `INVALID_ARGUMENT` are Remuda's own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// For example `KEY_REVOKED`.
    pub code: &'static str,
    fields: Map,
}

impl Refusal {
    /// An error without fields.
    pub fn new(code: &'static str) -> Self {
        Self { code, fields: map([("code", code.into())]) }
    }

    /// A missing or malformed argument.
    pub fn argument(name: &str) -> Self {
        Self::new("INVALID_ARGUMENT").with("argument", name)
    }

    /// Adds a field.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.fields.insert(name.into(), value.into());
        self
    }

    /// The body of the answer.
    pub fn to_bytes(&self) -> Vec<u8> {
        self.fields.to_bytes()
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.code)
    }
}

impl std::error::Error for Refusal {}

/// Refuses with `code` unless `condition` holds.
pub(super) fn require(condition: bool, code: &'static str) -> Outcome<()> {
    condition.then_some(()).ok_or_else(|| Refusal::new(code))
}

/// The named arguments of a call. Each getter refuses with `INVALID_ARGUMENT`.
#[derive(Clone, Debug)]
pub(super) struct Args(pub Map);

impl Args {
    pub fn decode(body: &[u8]) -> Outcome<Self> {
        decode(body).ok().and_then(Value::into_map).map(Self).ok_or_else(|| Refusal::argument("body"))
    }

    pub fn get<'a, T>(&'a self, name: &str, convert: impl FnOnce(&'a Value) -> Option<T>) -> Outcome<T> {
        self.0.get(name).and_then(convert).ok_or_else(|| Refusal::argument(name))
    }

    /// Reads an argument that may be absent or null.
    pub fn optional<'a, T>(
        &'a self,
        name: &str,
        read: impl FnOnce(&'a Self, &str) -> Outcome<T>,
    ) -> Outcome<Option<T>> {
        self.0.get(name).filter(|value| **value != Value::Null).map(|_| read(self, name)).transpose()
    }

    pub fn u64(&self, name: &str) -> Outcome<u64> {
        self.get(name, Value::as_u64)
    }

    pub fn positive(&self, name: &str) -> Outcome<u64> {
        self.get(name, |value| value.as_u64().filter(|number| *number > 0))
    }

    pub fn fixed<const N: usize>(&self, name: &str) -> Outcome<[u8; N]> {
        self.get(name, |value| value.as_bytes()?.try_into().ok())
    }

    pub fn one_of(&self, name: &str, choices: &[&'static str]) -> Outcome<&'static str> {
        self.get(name, |value| choices.iter().copied().find(|choice| value.as_text() == Some(choice)))
    }

    pub fn nested(&self, name: &str) -> Outcome<Self> {
        self.get(name, |value| value.clone().into_map().map(Self))
    }
}

/// A transaction in progress. A method checks everything before its first change, so a refusal changes nothing.
#[derive(Debug)]
pub(super) struct Call {
    pub sender: Account,
    pub block: u64,
    pub args: Args,
    pub events: Vec<Value>,
}

impl Call {
    pub fn emit(&mut self, name: &str, mut fields: Map) {
        fields.insert("event".into(), name.into());
        self.events.push(fields.into());
    }
}

/// A value that may be null.
pub(super) fn nullable(value: Option<impl Into<Value>>) -> Value {
    value.map_or(Value::Null, Into::into)
}

/// The name of a stream in a URL: its text, or its 32 bytes in hexadecimal.
pub(super) fn path_segment(stream_id: &StreamId) -> String {
    match stream_id {
        StreamId::Text(text) => text.clone(),
        StreamId::Bytes(bytes) => bytes.to_string(),
    }
}
