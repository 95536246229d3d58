//! `PublishService`.

use prost::{Message, Name};
use remuda_streaming::bound::MAX_ENVELOPE_BYTES;
use remuda_streaming::details::{Any, RpcStatus};
use remuda_streaming::proto::client_envelope::Payload;
use remuda_streaming::proto::publish_error::Reason;
use remuda_streaming::proto::{self, welcome_message};
use remuda_streaming::{Topic, TopicKind};
use tonic::{Code, Request, Response, Status};

use super::generated::publish_service_server::PublishService;
use super::{mls, Backend};

/// The topic of an envelope: the group id in an MLS message, the signature key in a key package, or the installation key of a welcome.
/// A payload that is not MLS names its topic in its first 16 or 32 bytes.
///
/// # Errors
/// When there is no payload, or not as many bytes.
pub fn topic_of(envelope: &proto::ClientEnvelope) -> Result<Topic, Reason> {
    let (kind, identifier) = match envelope.payload.as_ref().ok_or(Reason::MalformedPayload)? {
        Payload::GroupMessage(message) => (TopicKind::Group, &message.data),
        Payload::WelcomeMessage(message) => match message.version.as_ref().ok_or(Reason::MalformedPayload)? {
            welcome_message::Version::V1(welcome) => (TopicKind::Welcome, &welcome.installation_key),
            welcome_message::Version::WelcomePointer(pointer) => (TopicKind::Welcome, &pointer.installation_key),
        },
        Payload::KeyPackage(package) => (TopicKind::KeyPackage, &package.key_package_tls_serialized),
        Payload::IdentityUpdate(update) => (TopicKind::Identity, update),
        Payload::CommitLogEntry(entry) | Payload::SealedCommitLogEntry(entry) => (TopicKind::CommitLog, entry),
    };
    let framed = match (kind, &**identifier) {
        (TopicKind::Group, message) => mls::header(message).map(|header| header.group_id),
        (TopicKind::KeyPackage, package) => mls::signature_key(package),
        // Field 1 of a sealed entry is its 32-byte log id.
        (_, [0x0a, 32, rest @ ..]) if matches!(envelope.payload, Some(Payload::SealedCommitLogEntry(_))) => {
            rest.get(..32)
        }
        _ => None,
    };
    if let Some(Ok(topic)) = framed.map(|identifier| Topic::new(kind, identifier)) {
        return Ok(topic);
    }
    let identifier = identifier.get(..kind.identifier_bytes()).ok_or(Reason::MalformedPayload)?;
    Topic::new(kind, identifier).map_err(|_| Reason::MalformedPayload)
}

#[tonic::async_trait]
impl PublishService for Backend {
    /// All of the request, or none of it.
    async fn publish(
        &self,
        request: Request<proto::PublishRequest>,
    ) -> Result<Response<proto::PublishResponse>, Status> {
        let envelopes = request.into_inner().envelopes;
        let judged: Result<Vec<_>, _> =
            (0u32..).zip(envelopes).map(|(index, envelope)| judge(index, envelope)).collect();
        let envelope_metas =
            self.rows.publish_all(judged?).map_err(|error| Status::unavailable(format!("{error:#}")))?;
        Ok(Response::new(proto::PublishResponse { envelope_metas }))
    }
}

fn judge(index: u32, envelope: proto::ClientEnvelope) -> Result<(Topic, proto::ClientEnvelope), Status> {
    if envelope.encoded_len() > MAX_ENVELOPE_BYTES {
        return Err(refused(index, Reason::TooLarge));
    }
    topic_of(&envelope).map(|topic| (topic, envelope)).map_err(|reason| refused(index, reason))
}

fn refused(index: u32, reason: Reason) -> Status {
    let message = format!("envelope {index} is refused: {}", reason.as_str_name());
    let error = proto::PublishError { index: Some(index), reason: reason.into(), message: message.clone() };
    let detail = Any { type_url: proto::PublishError::type_url(), value: error.encode_to_vec() };
    let status = RpcStatus { code: Code::InvalidArgument.into(), message: message.clone(), details: vec![detail] };
    Status::with_details(Code::InvalidArgument, message, status.encode_to_vec().into())
}
