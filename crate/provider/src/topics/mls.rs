//! The cleartext fields of MLS framing that route an envelope (RFC 9420 sections 6 and 10). Nothing is verified.

use remuda_streaming::proto::client_envelope::Payload;
use remuda_streaming::proto::ClientEnvelope;

const VERSION: [u8; 2] = [0, 1];
const PUBLIC_MESSAGE: [u8; 2] = [0, 1];
const PRIVATE_MESSAGE: [u8; 2] = [0, 2];
const EPOCH_BYTES: usize = 8;

pub(super) struct Header<'a> {
    pub group_id: &'a [u8],
    content_type: u8,
}

/// Reads the header of an `MLSMessage` that holds a public or private message.
pub(super) fn header(message: &[u8]) -> Option<Header<'_>> {
    let (format, rest) = message.strip_prefix(&VERSION)?.split_first_chunk()?;
    let (group_id, rest) = vector(rest)?;
    let rest = match (*format, rest.get(EPOCH_BYTES..)?) {
        (PRIVATE_MESSAGE, rest) => rest,
        // The sender, with or without an index, and the authenticated data precede the content type.
        (PUBLIC_MESSAGE, [1 | 2, _, _, _, _, rest @ ..] | [3 | 4, rest @ ..]) => vector(rest)?.1,
        _ => return None,
    };
    Some(Header { group_id, content_type: *rest.first()? })
}

/// Whether an envelope holds a proposal or a commit.
pub(super) fn is_handshake(envelope: &ClientEnvelope) -> bool {
    let Some(Payload::GroupMessage(message)) = &envelope.payload else { return false };
    header(&message.data).is_some_and(|header| matches!(header.content_type, 2 | 3))
}

/// Reads the signature key of a `KeyPackage`.
pub(super) fn signature_key(package: &[u8]) -> Option<&[u8]> {
    let (_cipher_suite, rest) = package.strip_prefix(&VERSION)?.split_first_chunk::<2>()?;
    let (_init_key, rest) = vector(rest)?;
    let (_encryption_key, rest) = vector(rest)?;
    Some(vector(rest)?.0)
}

/// Splits off a variable-length vector. The top two bits of its first byte give the size of its length.
fn vector(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (first, rest) = bytes.split_first()?;
    let (more, rest) = rest.split_at_checked(*[0, 1, 3].get(usize::from(first >> 6))?)?;
    rest.split_at_checked(more.iter().fold(usize::from(first & 0x3f), |length, byte| length << 8 | usize::from(*byte)))
}

/// Appends a variable-length vector of less than 1 GiB, with the shortest form of its length.
pub(super) fn write_vector(out: &mut Vec<u8>, bytes: &[u8]) {
    let [.., first, second, third, last] = u64::try_from(bytes.len()).unwrap_or(u64::MAX).to_be_bytes();
    match bytes.len() {
        0..0x40 => out.push(last),
        0x40..0x4000 => out.extend([0x40 | third, last]),
        _ => out.extend([0x80 | first, second, third, last]),
    }
    out.extend(bytes);
}
