//! The arguments, events and errors of a call to a stream actor or to the key manager.

use std::fmt;

use remuda_watchtower::cbor::{decode, map, Map, Value};
use remuda_watchtower::transport::MAX_GET_SINCE_LIMIT;
use remuda_watchtower::StreamId;

/// The address of an account.
pub type Account = [u8; 20];

/// The result of a call.
pub type Outcome<T = Map> = Result<T, Refusal>;

/// An error code of CIP-7 with its fields. `spec/WATCHTOWER.md` lists the codes that are Remuda's own.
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
pub fn require(condition: bool, code: &'static str) -> Outcome<()> {
    condition.then_some(()).ok_or_else(|| Refusal::new(code))
}

/// Checks the `limit` of a query.
pub fn limit(limit: u64) -> Outcome<usize> {
    let limit = usize::try_from(limit).ok().filter(|limit| (1..=MAX_GET_SINCE_LIMIT).contains(limit));
    limit.ok_or_else(|| Refusal::new("LIMIT_EXCEEDED"))
}

/// The named arguments of a call. Each getter refuses with `INVALID_ARGUMENT`.
#[derive(Clone, Debug)]
pub struct Args(pub Map);

impl Args {
    /// Reads a CBOR map.
    pub fn decode(body: &[u8]) -> Outcome<Self> {
        decode(body).ok().and_then(Value::into_map).map(Self).ok_or_else(|| Refusal::argument("body"))
    }

    /// Reads an argument that `convert` accepts.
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

    /// Reads an unsigned integer.
    pub fn u64(&self, name: &str) -> Outcome<u64> {
        self.get(name, Value::as_u64)
    }

    /// Reads an integer above zero.
    pub fn positive(&self, name: &str) -> Outcome<u64> {
        self.get(name, |value| value.as_u64().filter(|number| *number > 0))
    }

    /// Reads exactly `N` bytes.
    pub fn fixed<const N: usize>(&self, name: &str) -> Outcome<[u8; N]> {
        self.get(name, |value| value.as_bytes()?.try_into().ok())
    }

    /// Reads the name of an enum's value.
    pub fn one_of(&self, name: &str, choices: &[&'static str]) -> Outcome<&'static str> {
        self.get(name, |value| choices.iter().copied().find(|choice| value.as_text() == Some(choice)))
    }

    /// Reads a map.
    pub fn nested(&self, name: &str) -> Outcome<Self> {
        self.get(name, |value| value.clone().into_map().map(Self))
    }
}

/// A transaction in progress. A refusal changes nothing.
#[derive(Debug)]
pub struct Call {
    /// The account that makes it.
    pub sender: Account,
    /// Its block height, or 0 without a chain.
    pub block: u64,
    /// Its arguments.
    pub args: Args,
    /// The events so far.
    pub events: Vec<Value>,
}

impl Call {
    /// The answer to the transaction: `{result, events}`.
    pub fn answer(self, result: Map) -> Map {
        map([("result", result.into()), ("events", Value::Array(self.events))])
    }

    /// Adds an event.
    pub fn emit(&mut self, name: &str, mut fields: Map) {
        fields.insert("event".into(), name.into());
        self.events.push(fields.into());
    }
}

/// A value that may be null.
pub fn nullable(value: Option<impl Into<Value>>) -> Value {
    value.map_or(Value::Null, Into::into)
}

/// The name of a stream in a URL: its text, or its 32 bytes in hexadecimal.
pub fn path_segment(stream_id: &StreamId) -> String {
    match stream_id {
        StreamId::Text(text) => text.clone(),
        StreamId::Bytes(bytes) => bytes.to_string(),
    }
}
