//! What the MLS processor needs beside processing: stored state, key packages and welcome envelopes.

use prost::Message;
use remuda_streaming::envelope::payload_of;
use remuda_streaming::proto::client_envelope::Payload;
use remuda_streaming::proto::welcome_message::{Version, V1};
use remuda_streaming::{proto, OrderedPrefix, ReceivedEnvelope};
use remuda_wasm_js::object::Builder;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::from_js::topic;
use crate::to_js::{error, hexadecimal};
use crate::topics::Topics;

#[wasm_bindgen]
impl Topics {
    /// Every group that was created or joined.
    pub async fn groups(&self) -> Result<Vec<String>, JsValue> {
        Ok(self.0.groups().await.map_err(error)?.iter().map(hexadecimal).collect())
    }

    /// The processor's stored state of a topic.
    #[wasm_bindgen(js_name = readState)]
    pub async fn read_state(&self, name: &str) -> Result<Option<Vec<u8>>, JsValue> {
        self.0.read_state(topic(name)?).await.map_err(error)
    }

    /// Replaces that state. Throws `store/conflict` unless it still equals `expected`.
    #[wasm_bindgen(js_name = replaceState)]
    pub async fn replace_state(&self, name: &str, expected: Option<Vec<u8>>, state: Vec<u8>) -> Result<(), JsValue> {
        self.0.replace_state(topic(name)?, expected.as_deref(), state).await.map_err(error)
    }

    /// Stops following a group and replaces its state. Throws `store/conflict` unless that still equals `expected`.
    pub async fn deactivate(&self, name: &str, expected: Vec<u8>, state: Vec<u8>) -> Result<(), JsValue> {
        self.0.deactivate(topic(name)?, &expected, state).await.map_err(error)
    }

    /// Publishes a key package in one call, without the send queue.
    #[wasm_bindgen(js_name = publishKeyPackage)]
    pub async fn publish_key_package(&self, package: Vec<u8>) -> Result<(), JsValue> {
        self.0.publish_key_package(package).await.map_err(error)
    }

    /// The newest key package that the backend has for an installation. It is not validated here.
    #[wasm_bindgen(js_name = fetchKeyPackage)]
    pub async fn fetch_key_package(&self, installation: Vec<u8>) -> Result<Option<Vec<u8>>, JsValue> {
        self.0.fetch_key_package(&installation).await.map_err(error)
    }

    /// One page of a topic's rows on the backend: `[{ sequenceId, messageHash, payload }]`. Nothing is stored or validated.
    #[wasm_bindgen(js_name = queryAfter)]
    pub async fn query_after(&self, name: &str, after: u64, limit: u32) -> Result<js_sys::Array, JsValue> {
        let prefixes = self.0.query_after(topic(name)?, after, limit).await.map_err(error)?;
        let convert = |row: &ReceivedEnvelope| {
            let payload = payload_of(row.bytes()).unwrap_or_default().to_vec();
            Builder::new()
                .with("sequenceId", &row.sequence_id().get())
                .with("messageHash", &remuda_wire::Bytes32(*row.message_hash()))
                .with("payload", payload.as_slice())
                .build()
        };
        Ok(prefixes.iter().flat_map(OrderedPrefix::rows).map(convert).collect())
    }
}

/// An encoded `ClientEnvelope` with a welcome for one installation.
#[wasm_bindgen(js_name = welcomeEnvelope)]
pub fn welcome_envelope(installation: Vec<u8>, welcome: Vec<u8>, metadata: Vec<u8>) -> Vec<u8> {
    let welcome = V1 {
        installation_key: installation.into(),
        data: welcome.into(),
        welcome_metadata: metadata.into(),
        ..V1::default()
    };
    let message = proto::WelcomeMessage { version: Some(Version::V1(welcome)) };
    proto::ClientEnvelope { payload: Some(Payload::WelcomeMessage(message)) }.encode_to_vec()
}

/// The `welcome_metadata` of a `ServerEnvelope`, if it holds a welcome.
#[wasm_bindgen(js_name = welcomeMetadata)]
pub fn welcome_metadata(envelope: &[u8]) -> Option<Vec<u8>> {
    remuda_streaming::envelope::welcome_metadata_of(envelope).map(Vec::from)
}

/// When the backend stored a `ServerEnvelope`, in nanoseconds since 1970, if it says so.
#[wasm_bindgen(js_name = serverNs)]
pub fn server_ns(envelope: &[u8]) -> Option<u64> {
    remuda_streaming::envelope::server_ns_of(envelope)
}
