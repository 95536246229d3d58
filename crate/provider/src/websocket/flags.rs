//! Takes the "compressed" bit out of incoming frames, because tungstenite has no extensions and refuses it.

use std::collections::VecDeque;
use std::io::{self, Cursor};
use std::pin::Pin;
use std::task::{ready, Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_tungstenite::tungstenite::protocol::frame::FrameHeader;

const RSV1: u8 = 0x40;
const OPCODE: u8 = 0x0f;
const BINARY: u8 = 2;

/// A connection that notes which of its binary messages are compressed.
#[derive(Debug)]
pub(super) struct Flagged<S> {
    stream: S,
    /// The start of a frame header that is not complete yet.
    header: Vec<u8>,
    /// The bytes until the next header.
    payload_left: u64,
    flags: VecDeque<bool>,
}

impl<S> Flagged<S> {
    /// Without the extension, every byte passes unchanged.
    pub const fn new(stream: S, has_extension: bool) -> Self {
        let payload_left = if has_extension { 0 } else { u64::MAX };
        Self { stream, header: Vec::new(), payload_left, flags: VecDeque::new() }
    }

    /// Whether the next binary message is compressed. Call it once for each.
    pub fn take_flag(&mut self) -> bool {
        self.flags.pop_front().unwrap_or(false)
    }

    fn scan(&mut self, bytes: &mut [u8]) {
        let mut at = 0;
        while let Some(byte) = bytes.get_mut(at) {
            if self.payload_left > 0 {
                let skipped = usize::try_from(self.payload_left).unwrap_or(usize::MAX).min(bytes.len() - at);
                self.payload_left -= u64::try_from(skipped).unwrap_or(self.payload_left);
                at += skipped;
                continue;
            }
            if self.header.is_empty() && *byte & OPCODE == BINARY {
                self.flags.push_back(*byte & RSV1 != 0);
                *byte &= !RSV1;
            }
            self.header.push(*byte);
            at += 1;
            match FrameHeader::parse(&mut Cursor::new(&self.header)) {
                Ok(None) => continue,
                Ok(Some((_, length))) => self.payload_left = length,
                // tungstenite refuses the same header, and ends the connection.
                Err(_) => self.payload_left = u64::MAX,
            }
            self.header.clear();
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Flagged<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let start = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(cx, buffer))?;
        self.scan(buffer.filled_mut().get_mut(start..).unwrap_or_default());
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Flagged<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A masked frame whose payload looks like the header of a compressed message.
    fn frame(first: u8, length: u64) -> Vec<u8> {
        let mut bytes = Vec::new();
        FrameHeader { mask: Some([0xc2; 4]), ..FrameHeader::default() }.format(length, &mut bytes).expect("written");
        bytes[0] = first;
        bytes.extend((0..length).map(|_| 0xc2));
        bytes
    }

    #[test]
    fn only_the_first_frame_of_a_message_loses_its_bit_however_the_bytes_arrive() {
        let frames = |rsv1: u8| {
            let (start, ping, end) = (frame(0x02 | rsv1, 300), frame(0x89, 3), frame(0x80, 70_000));
            [frame(0x82 | rsv1, 0), frame(0x82, 125), start, ping, end, frame(0x82 | rsv1, 9)].concat()
        };
        for size in [1, 2, 7, 4_096, usize::MAX] {
            let (mut flagged, mut bytes) = (Flagged::new((), true), frames(RSV1));
            bytes.chunks_mut(size).for_each(|chunk| flagged.scan(chunk));
            assert_eq!(flagged.flags, [true, false, true, true]);
            assert!(bytes == frames(0));
        }
        let (mut plain, mut bytes) = (Flagged::new((), false), frames(RSV1));
        plain.scan(&mut bytes);
        assert!(bytes == frames(RSV1) && !plain.take_flag());
    }
}
