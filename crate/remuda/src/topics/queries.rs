//! Single calls that the package's MLS makes beside the engine. Their results are neither stored nor validated.

use prost::Message;
use remuda_streaming::envelope::inner_bytes;
use remuda_streaming::method::Method;
use remuda_streaming::proto::client_envelope::Payload;
use remuda_streaming::publish::publish_answer;
use remuda_streaming::query::OrderedQuery;
use remuda_streaming::{proto, Bytes, OrderedPrefix, StreamRefused};

use super::{Topic, TopicKind, Topics};
use crate::Failure;

#[doc(hidden)]
impl Topics {
    /// Publishes a key package without the send queue.
    pub async fn publish_key_package(&self, package: Vec<u8>) -> Result<(), Failure> {
        let payload = Some(Payload::KeyPackage(proto::KeyPackage { key_package_tls_serialized: package.into() }));
        let request = proto::PublishRequest { envelopes: vec![proto::ClientEnvelope { payload }] };
        publish_answer(self.call(Method::Publish, request.encode_to_vec()).await?, 1)?;
        Ok(())
    }

    /// The newest key package that the backend has for an installation.
    pub async fn fetch_key_package(&self, installation: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
        let topic = Topic::new(TopicKind::KeyPackage, installation)?;
        let topics = vec![proto::Topic { topic: Bytes::copy_from_slice(topic.as_bytes()) }];
        let request = proto::QueryNewestRequest { topics, include_full_envelope: true };
        let response = self.call(Method::QueryNewest, request.encode_to_vec()).await?;
        let response = proto::QueryNewestResponse::decode(response).map_err(|_| StreamRefused::Protobuf)?;
        Ok(response.results.into_iter().find_map(|result| inner_bytes(result.envelope?)).map(Vec::from))
    }

    /// One page of a topic's rows on the backend.
    pub async fn query_after(&self, topic: Topic, after: u64, limit: u32) -> Result<Vec<OrderedPrefix>, Failure> {
        let query = OrderedQuery::new(&[(topic, after)], limit)?;
        let response = self.call(Method::Query, query.to_bytes()).await?;
        Ok(query.answer(response)?.prefixes)
    }

    async fn call(&self, method: Method, request: Vec<u8>) -> Result<Bytes, Failure> {
        self.shared.backend.call(method, request.into()).await.map_err(|failure| Failure::from(&failure))
    }
}
