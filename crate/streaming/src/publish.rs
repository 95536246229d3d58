//! Publishing: exact envelopes out, and the places that the backend gave them back (STR-110, STR-113).

use alloc::vec::Vec;

use prost::bytes::Bytes;
use prost::Message;

use crate::envelope::{hash_of, inner_bytes};
use crate::proto;
use crate::proto::client_envelope::Payload;
use crate::proto::welcome_message::Version;
use crate::sequence::SequenceId;
use crate::topic::{Topic, TopicKind};
use crate::verdict::StreamRefused;

/// Where the backend says that it put an envelope. It is a target at most: it proves no order and advances nothing (STR-062).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Published {
    /// The place.
    pub sequence_id: SequenceId,
    /// The authoritative envelope hash, never recomputed.
    pub message_hash: [u8; 32],
}

/// A `ClientEnvelope` of a group's message.
pub fn group_envelope(data: &[u8], sender_hmac: &[u8], should_push: bool) -> Vec<u8> {
    signed_group_envelope(data, sender_hmac, should_push, &[])
}

/// [`group_envelope`] with the signature that later backends require.
pub fn signed_group_envelope(data: &[u8], sender_hmac: &[u8], should_push: bool, signature: &[u8]) -> Vec<u8> {
    let message = proto::GroupMessage {
        data: Bytes::copy_from_slice(data),
        sender_hmac: Bytes::copy_from_slice(sender_hmac),
        should_push,
        signature: Bytes::copy_from_slice(signature),
    };
    proto::ClientEnvelope { payload: Some(proto::client_envelope::Payload::GroupMessage(message)) }.encode_to_vec()
}

/// Where to look for an encoded `ClientEnvelope` that was sent for `group`: its topic and its inner bytes.
pub fn destination(envelope: &[u8], group: Topic) -> Option<(Topic, Bytes)> {
    let envelope = proto::ClientEnvelope::decode(envelope).ok()?;
    let topic = match envelope.payload.as_ref()? {
        Payload::GroupMessage(_) => group,
        Payload::WelcomeMessage(message) => {
            let installation = match message.version.as_ref()? {
                Version::V1(welcome) => &welcome.installation_key,
                Version::WelcomePointer(pointer) => &pointer.installation_key,
            };
            Topic::new(TopicKind::Welcome, installation).ok()?
        }
        _ => return None,
    };
    Some((topic, inner_bytes(envelope)?))
}

/// A `PublishRequest` of these encoded `ClientEnvelope`s, each byte as it is.
pub fn publish_request(envelopes: &[Vec<u8>]) -> Vec<u8> {
    let envelopes = envelopes.iter().map(|envelope| Bytes::copy_from_slice(envelope)).collect();
    RawPublishRequest { envelopes }.encode_to_vec()
}

/// Judges the `PublishResponse` to as many envelopes, in request order.
///
/// # Errors
/// [`StreamRefused::Protobuf`]; [`StreamRefused::EnvelopeShape`] of another count; then of each
/// [`StreamRefused::SequenceRange`], [`StreamRefused::HashLength`].
pub fn publish_answer(message: Bytes, envelopes: usize) -> Result<Vec<Published>, StreamRefused> {
    let response = proto::PublishResponse::decode(message).map_err(|_| StreamRefused::Protobuf)?;
    if response.envelope_metas.len() != envelopes {
        return Err(StreamRefused::EnvelopeShape);
    }
    let published = response.envelope_metas.into_iter().map(|meta| {
        let sequence_id = SequenceId::of_row(meta.cursor.unwrap_or_default().sequence_id)?;
        let message_hash = hash_of(meta.message_hash.as_ref()).ok_or(StreamRefused::HashLength)?;
        Ok(Published { sequence_id, message_hash })
    });
    published.collect()
}

/// [`proto::PublishRequest`] with its envelopes as the bytes that they are.
#[derive(Clone, PartialEq, prost::Message)]
struct RawPublishRequest {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    envelopes: Vec<Bytes>,
}
