//! An envelope that has passed the checks which need no stored state.

use prost::Message;
use remuda_streaming::bound::MAX_ENVELOPE_BYTES;
use remuda_streaming::proto::client_envelope::Payload;
use remuda_streaming::proto::publish_error::Reason;
use remuda_streaming::proto::{self, welcome_message};
use remuda_streaming::{Bytes, Topic, TopicKind};

use super::{mls, signature};

/// An envelope to store.
#[derive(Clone, Debug)]
pub struct Entry {
    pub(super) topic: Topic,
    pub(super) envelope: proto::ClientEnvelope,
    /// Whether it has its group's signature.
    pub(super) is_signed: bool,
    /// Whether a stored copy of the envelope stands for it.
    pub(super) is_unique: bool,
    /// The hash of the user whose share of the storage it uses, or empty.
    pub(super) publisher: Bytes,
}

impl Entry {
    /// Derives the topic, and checks the size and any signature of a 32-byte group. Each entry gets a row of its own.
    ///
    /// # Errors
    /// The reason for which it is refused.
    pub fn new(envelope: proto::ClientEnvelope) -> Result<Self, Reason> {
        if envelope.encoded_len() > MAX_ENVELOPE_BYTES {
            return Err(Reason::TooLarge);
        }
        let entry = Self::accepted(topic_of(&envelope)?, envelope);
        if entry.group_signature().is_some() && !entry.is_signed {
            return Err(Reason::InvalidSignature);
        }
        Ok(entry)
    }

    /// As [`Self::new`], but a key package needs its owner's signature, and a repeated envelope is stored once.
    pub(super) fn strict(envelope: proto::ClientEnvelope) -> Result<Self, Reason> {
        let entry = Self::new(envelope)?;
        match &entry.envelope.payload {
            Some(Payload::KeyPackage(package))
                if !signature::installation_signed(&entry.topic, &package.key_package_tls_serialized) =>
            {
                Err(Reason::InvalidKeyPackage)
            }
            _ => Ok(Self { is_unique: true, ..entry }),
        }
    }

    /// An envelope that a backend has already accepted for `topic`.
    pub(super) fn accepted(topic: Topic, envelope: proto::ClientEnvelope) -> Self {
        let entry = Self { topic, envelope, is_signed: false, is_unique: false, publisher: Bytes::new() };
        let is_signed = entry.group_signature().is_some_and(|message| signature::group_signed(&topic, message));
        Self { is_signed, ..entry }
    }

    /// Whether its group id has the length of a public key.
    pub(super) fn is_keyed_group(&self) -> bool {
        self.topic.kind() == TopicKind::Group && self.topic.identifier().len() == 32
    }

    /// The message, if it claims to be signed by its group id.
    fn group_signature(&self) -> Option<&proto::GroupMessage> {
        match &self.envelope.payload {
            Some(Payload::GroupMessage(message)) if self.is_keyed_group() && !message.signature.is_empty() => {
                Some(message)
            }
            _ => None,
        }
    }
}

/// The topic of an envelope: the group id in an MLS message, the signature key in a key package, or the installation key of a welcome.
/// A payload that is not MLS names its topic in its first 16 or 32 bytes.
fn topic_of(envelope: &proto::ClientEnvelope) -> Result<Topic, Reason> {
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
