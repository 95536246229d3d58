//! Several frames in one message (`spec/PIPELINING.md`): a long-poll body, or a WebSocket message in either direction.

use alloc::vec::Vec;

use crate::{bound, Bytes32, DecodeError, Reader, Writer};

const MARK: [u8; 4] = *b"join";

/// The most frames in one message.
pub const MAX_FRAMES: usize = 128;
/// The most bytes of the frames that share a WebSocket message. Only a whole message shows progress on a slow link.
pub const MAX_SOCKET_BYTES: usize = 16 * 1024;

/// Makes a random session id offer joined frames on a WebSocket.
#[must_use]
pub fn offer(mut session_id: Bytes32) -> Bytes32 {
    session_id.0[16..20].copy_from_slice(&MARK);
    session_id
}

/// Whether a session offers joined frames on a WebSocket.
pub fn is_offered(session_id: &Bytes32) -> bool {
    session_id.0[16..20] == MARK
}

/// Whether a message is joined. A frame starts with its version, and a joined message with the high byte of its count.
pub fn is_joined(message: &[u8]) -> bool {
    message.first() == Some(&0)
}

/// One message of up to [`MAX_FRAMES`] frames. A single frame stays as it is.
pub fn join(frames: &[Vec<u8>]) -> Vec<u8> {
    if let [frame] = frames {
        return frame.clone();
    }
    let mut writer = Writer::new();
    writer.length(frames.len());
    for frame in frames {
        writer.length(frame.len());
        writer.raw(frame);
    }
    writer.into_bytes()
}

/// The WebSocket messages for these frames, in their order.
pub fn pack(mut frames: &[Vec<u8>]) -> Vec<Vec<u8>> {
    let mut messages = Vec::new();
    while !frames.is_empty() {
        let mut bytes = 0;
        let fitting = frames.iter().take(MAX_FRAMES).take_while(|frame| {
            bytes += frame.len();
            bytes <= MAX_SOCKET_BYTES
        });
        let (first, rest) = frames.split_at(fitting.count().max(1));
        messages.push(join(first));
        frames = rest;
    }
    messages
}

/// The frames of a message, which need not be joined. They are not decoded.
///
/// # Errors
/// The first fault in the count or the lengths.
pub fn split(message: &[u8]) -> Result<Vec<&[u8]>, DecodeError> {
    if !is_joined(message) {
        return Ok(alloc::vec![message]);
    }
    let mut reader = Reader::new(message);
    let count = reader.length(MAX_FRAMES);
    reader.require(count > 0, DecodeError::Empty);
    let mut frames = Vec::new();
    for _ in 0..count {
        let length = reader.length(bound::MAX_WIRE_FRAME_BYTES);
        frames.push(reader.take(length));
    }
    reader.finish().map(|()| frames)
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    #[test]
    fn packed_frames_keep_their_order_within_both_limits() {
        let mut frames = vec![vec![1, 7]; MAX_FRAMES + 2];
        frames.extend([vec![1; MAX_SOCKET_BYTES + 1], vec![1, 8]]);
        let messages = pack(&frames);
        let parts: Vec<_> = messages.iter().map(|message| split(message).expect("well formed")).collect();
        assert_eq!(parts.iter().map(Vec::len).collect::<Vec<_>>(), [MAX_FRAMES, 2, 1, 1]);
        assert_eq!(parts.concat(), frames);
        assert_eq!(messages[3], [1, 8], "a single frame is that of CIP-39");
    }

    #[test]
    fn a_message_with_a_false_count_or_length_is_refused() {
        let whole = join(&[vec![1, 7], vec![1, 8]]);
        let (longer, too_many) = ([&whole[..], &[0]].concat(), join(&vec![vec![1]; MAX_FRAMES + 1]));
        for message in [&whole[..whole.len() - 1], &longer, &too_many, &join(&[])] {
            assert!(split(message).is_err(), "{message:?}");
        }
    }
}
