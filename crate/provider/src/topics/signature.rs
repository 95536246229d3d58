//! The two signatures that a backend can check without any secret.

use remuda_streaming::proto::GroupMessage;
use remuda_streaming::Topic;
use remuda_verify::signature::verify_signature;
use remuda_wire::{Bytes32, Signature};

use super::mls::write_vector;

const GROUP_MESSAGE_LABEL: &[u8] = b"xmtp group message";
const KEY_PACKAGE_LABEL: &[u8] = b"MLS 1.0 KeyPackageTBS";
/// A key package ends with a vector of 64 bytes.
const SIGNATURE_LENGTH: [u8; 2] = [0x40, 64];

/// Whether the group id, as an Ed25519 key, signed the message.
pub(super) fn group_signed(topic: &Topic, message: &GroupMessage) -> bool {
    let mut signed = Vec::new();
    for part in [GROUP_MESSAGE_LABEL, topic.as_bytes(), &message.data, &message.sender_hmac] {
        write_vector(&mut signed, part);
    }
    signed.push(message.should_push.into());
    verifies(topic, &signed, &message.signature)
}

/// Whether the installation that names the topic signed the key package (RFC 9420 section 10).
pub(super) fn installation_signed(topic: &Topic, package: &[u8]) -> bool {
    let Some((rest, signature)) = package.split_last_chunk::<64>() else { return false };
    let Some(content) = rest.strip_suffix(&SIGNATURE_LENGTH) else { return false };
    let mut signed = Vec::new();
    write_vector(&mut signed, KEY_PACKAGE_LABEL);
    write_vector(&mut signed, content);
    verifies(topic, &signed, signature)
}

fn verifies(topic: &Topic, message: &[u8], signature: &[u8]) -> bool {
    let (Ok(key), Ok(signature)) = (topic.identifier().try_into(), signature.try_into()) else { return false };
    verify_signature(&Bytes32(key), message, &Signature(signature)).is_ok()
}
