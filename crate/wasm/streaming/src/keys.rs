//! What the MLS processor needs beside processing: stored state, key packages and welcome envelopes.

use prost::Message;
use remuda_position::topic::processing::discovered_groups;
use remuda_position::topic::state::{deactivate, read_state, replace_state};
use remuda_streaming::envelope::{inner_bytes, payload_of};
use remuda_streaming::method::Method;
use remuda_streaming::proto::client_envelope::Payload;
use remuda_streaming::proto::welcome_message::{Version, V1};
use remuda_streaming::publish::publish_answer;
use remuda_streaming::query::OrderedQuery;
use remuda_streaming::{proto, Bytes, OrderedPrefix, ReceivedEnvelope, StreamRefused, Topic, TopicKind};
use remuda_wasm_js::object::Builder;
use remuda_wasm_js::thrown::{store_error, thrown};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::JsValue;

use crate::from_js::topic;
use crate::to_js::hexadecimal;
use crate::topics::Topics;

#[wasm_bindgen]
impl Topics {
    /// Every group that was created or joined.
    pub async fn groups(&self) -> Result<Vec<String>, JsValue> {
        Ok(discovered_groups(&self.store).await.map_err(|error| store_error(&error))?.iter().map(hexadecimal).collect())
    }

    /// The processor's stored state of a topic.
    #[wasm_bindgen(js_name = readState)]
    pub async fn read_state(&self, name: &str) -> Result<Option<Vec<u8>>, JsValue> {
        Ok(read_state(&self.store, &topic(name)?).await.map_err(|error| store_error(&error))?.state)
    }

    /// Replaces that state. Throws `store/conflict` unless it still equals `expected`.
    #[wasm_bindgen(js_name = replaceState)]
    pub async fn replace_state(&self, name: &str, expected: Option<Vec<u8>>, state: Vec<u8>) -> Result<(), JsValue> {
        self.written(replace_state(&self.store, &topic(name)?, expected.as_deref(), state).await)
    }

    /// Stops following a group and replaces its state. Throws `store/conflict` unless that still equals `expected`.
    pub async fn deactivate(&self, name: &str, expected: Vec<u8>, state: Vec<u8>) -> Result<(), JsValue> {
        self.written(deactivate(&self.store, &topic(name)?, &expected, state).await)
    }

    /// Publishes a key package in one call, without the send queue.
    #[wasm_bindgen(js_name = publishKeyPackage)]
    pub async fn publish_key_package(&self, package: Vec<u8>) -> Result<(), JsValue> {
        let payload = Some(Payload::KeyPackage(proto::KeyPackage { key_package_tls_serialized: package.into() }));
        let request = proto::PublishRequest { envelopes: vec![proto::ClientEnvelope { payload }] };
        publish_answer(self.call(Method::Publish, request.encode_to_vec()).await?, 1).map(drop).map_err(refused)
    }

    /// The newest key package that the backend has for an installation. It is not validated here.
    #[wasm_bindgen(js_name = fetchKeyPackage)]
    pub async fn fetch_key_package(&self, installation: Vec<u8>) -> Result<Option<Vec<u8>>, JsValue> {
        let topic = Topic::new(TopicKind::KeyPackage, &installation).map_err(refused)?;
        let topics = vec![proto::Topic { topic: Bytes::copy_from_slice(topic.as_bytes()) }];
        let request = proto::QueryNewestRequest { topics, include_full_envelope: true };
        let response = self.call(Method::QueryNewest, request.encode_to_vec()).await?;
        let response = proto::QueryNewestResponse::decode(response).map_err(|_| refused(StreamRefused::Protobuf))?;
        Ok(response.results.into_iter().find_map(|result| inner_bytes(result.envelope?)).map(Vec::from))
    }

    /// One page of a topic's rows on the backend: `[{ sequenceId, messageHash, payload }]`. Nothing is stored or validated.
    #[wasm_bindgen(js_name = queryAfter)]
    pub async fn query_after(&self, name: &str, after: u64, limit: u32) -> Result<js_sys::Array, JsValue> {
        let query = OrderedQuery::new(&[(topic(name)?, after)], limit).map_err(refused)?;
        let response = self.call(Method::Query, query.to_bytes()).await?;
        let page = query.answer(response).map_err(refused)?;
        let convert = |row: &ReceivedEnvelope| {
            let payload = payload_of(row.bytes()).unwrap_or_default().to_vec();
            Builder::new()
                .with("sequenceId", &row.sequence_id().get())
                .with("messageHash", &remuda_wire::Bytes32(*row.message_hash()))
                .with("payload", payload.as_slice())
                .build()
        };
        Ok(page.prefixes.iter().flat_map(OrderedPrefix::rows).map(convert).collect())
    }

    async fn call(&self, method: Method, request: Vec<u8>) -> Result<Bytes, JsValue> {
        self.backend.call(method, request.into()).await.map_err(|failure| thrown(&(&failure).into()))
    }
}

fn refused(refused: StreamRefused) -> JsValue {
    thrown(&refused.into())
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
