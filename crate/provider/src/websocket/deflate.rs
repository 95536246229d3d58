//! The `permessage-deflate` extension (RFC 7692). Frames repeat most of their ids, and a document's reader gets each record twice.
//!
//! A compressor takes about 300 KB. Each thread therefore has one, and a connection keeps only the last bytes that it sent.

use std::cell::RefCell;

use anyhow::{ensure, Result};
use axum::http::{header, HeaderMap};
use flate2::{Compress, Compression, Decompress, FlushCompress, FlushDecompress, Status};
use remuda_wire::frame::{ServerFrame, ServerMessage};
use remuda_wire::{joined, Bytes32};

/// The answer to an offer. Without the client's context, a connection keeps nothing for the messages that it receives.
pub(super) const AGREEMENT: &str = "permessage-deflate; client_no_context_takeover";
/// The end of a flushed block, which the extension leaves out.
const TRAILER: [u8; 4] = [0, 0, 0xff, 0xff];
const WINDOW_BITS: u8 = 12;
/// Holds the frames of two keystrokes, and fits the window.
const HISTORY_BYTES: usize = 3_072;
/// A larger frame is mostly payload, and would push the ids out of the history.
const MAX_FRAME_BYTES: usize = 2_048;

thread_local! {
    static COMPRESSOR: RefCell<Compress> = RefCell::new(Compress::new_with_window_bits(Compression::default(), false, WINDOW_BITS));
    static DECOMPRESSOR: RefCell<Decompress> = RefCell::new(Decompress::new(false));
}

/// Whether the client offers the extension without limiting the server's context or window.
pub(super) fn is_offered(headers: &HeaderMap) -> bool {
    let values = headers.get_all(header::SEC_WEBSOCKET_EXTENSIONS).iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).any(|offer| {
        let mut names = offer.split(';').map(|part| part.split('=').next().unwrap_or_default().trim());
        names.next() == Some("permessage-deflate")
            && names.all(|name| matches!(name, "client_max_window_bits" | "client_no_context_takeover"))
    })
}

/// Compresses the frames of one connection.
#[derive(Debug)]
pub(super) struct Deflater {
    /// The end of the compressed frames so far, which the client has too.
    history: Vec<u8>,
    is_encrypted: bool,
    /// On an unencrypted stream, the lane of the records in `history`.
    lane: Option<Bytes32>,
}

impl Deflater {
    pub const fn new(is_encrypted: bool) -> Self {
        Self { history: Vec::new(), is_encrypted, lane: None }
    }

    /// The compressed message, which must be sent. `None` means that the frame is sent as it is.
    pub fn compress(&mut self, frame: &[u8]) -> Result<Option<Vec<u8>>> {
        // Joined frames may be of several lanes.
        if frame.len() > MAX_FRAME_BYTES || joined::is_joined(frame) {
            return Ok(None);
        }
        // Otherwise the writer of one lane could guess the text of another from the sizes of messages.
        if let Some(lane) = (!self.is_encrypted).then(|| lane_of(frame)).flatten() {
            if self.lane.replace(lane).is_some_and(|last| last != lane) {
                self.history.clear();
            }
        }
        let mut message = Vec::with_capacity(frame.len() + frame.len() / 8 + 64);
        COMPRESSOR.with_borrow_mut(|compressor| {
            compressor.reset();
            compressor.set_dictionary(&self.history)?;
            anyhow::Ok(compressor.compress_vec(frame, &mut message, FlushCompress::Sync)?)
        })?;
        ensure!(message.len() < message.capacity() && message.ends_with(&TRAILER), "a frame outgrew its buffer");
        message.truncate(message.len() - TRAILER.len());
        let kept = self.history.len().saturating_sub(HISTORY_BYTES - frame.len());
        self.history = [self.history.get(kept..).unwrap_or_default(), frame].concat();
        Ok(Some(message))
    }
}

fn lane_of(frame: &[u8]) -> Option<Bytes32> {
    match ServerFrame::from_bytes(frame) {
        Ok(ServerFrame(ServerMessage::Delivery(delivery))) => Some(delivery.header.lane_id),
        _ => None,
    }
}

/// The content of a compressed message. `None` if it is damaged or exceeds `max_bytes`.
pub(super) fn inflate(message: &[u8], max_bytes: usize) -> Option<Vec<u8>> {
    let input = [message, &TRAILER].concat();
    DECOMPRESSOR.with_borrow_mut(|decompressor| {
        decompressor.reset(false);
        let mut content = Vec::new();
        loop {
            content.reserve_exact(content.len().max(2 * input.len()).min(max_bytes + 1 - content.len()));
            let rest = input.get(usize::try_from(decompressor.total_in()).ok()?..)?;
            let status = decompressor.decompress_vec(rest, &mut content, FlushDecompress::Sync).ok()?;
            if content.len() > max_bytes {
                return None;
            }
            // It stops short of a full buffer only when the input is used up.
            if status == Status::StreamEnd || content.len() < content.capacity() {
                return Some(content);
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use remuda_wire::delivery::RecordDelivery;
    use remuda_wire::preimage::keccak256;
    use remuda_wire::record::{FastRecordId, RecordId};
    use remuda_wire::request::AppendRequest;
    use remuda_wire::response::DurableWatermark;
    use remuda_wire::{Bytes, Bytes24, ProviderEpoch};

    use super::*;

    fn noise(seed: u8, length: usize) -> Vec<u8> {
        (0..=u8::MAX).flat_map(|index| keccak256(&[seed, index]).0).take(length).collect()
    }

    fn deflated(content: &[u8]) -> Vec<u8> {
        let mut message = Vec::with_capacity(content.len() + 64);
        let mut compressor = Compress::new(Compression::default(), false);
        compressor.compress_vec(content, &mut message, FlushCompress::Sync).expect("compressed");
        message.strip_suffix(&TRAILER).expect("flushed").to_vec()
    }

    #[test]
    fn connections_that_share_a_thread_each_continue_their_own_stream() {
        let mut connections = [(); 2].map(|()| (Deflater::new(true), Decompress::new(false)));
        for round in 0..60_u8 {
            for (index, (deflater, client)) in (0..).zip(&mut connections) {
                let frame = [vec![1], noise(index * 100 + round / 2, usize::from(round / 2) * 89)].concat();
                let Some(message) = deflater.compress(&frame).expect("compressed") else {
                    assert!(frame.len() > MAX_FRAME_BYTES);
                    continue;
                };
                let mut content = Vec::with_capacity(2 * MAX_FRAME_BYTES);
                let input = [&message[..], &TRAILER].concat();
                client.decompress_vec(&input, &mut content, FlushDecompress::Sync).expect("valid");
                assert_eq!(content, frame);
                assert!(round % 2 == 0 || message.len() < 48, "a repeated frame took {} bytes", message.len());
                assert!(deflater.history.capacity() <= HISTORY_BYTES);
            }
        }
    }

    #[test]
    fn plaintext_is_compared_only_with_records_of_its_own_lane() {
        let delivery = |lane: u8| {
            let (stream_id, checkpoint_anchor) = (Bytes32([1; 32]), Bytes32([2; 32]));
            let append = AppendRequest {
                stream_id,
                lane_id: Bytes32([lane; 32]),
                client_message_id: Bytes32([3; 32]),
                client_created_at_ms: 1,
                visible_after_ms: 0,
                expires_at_ms: 0,
                encryption_generation: 0,
                nonce: Bytes24::ZERO,
                payload: Bytes::new(noise(0, 500)).expect("small"),
            };
            let provider_epoch = ProviderEpoch;
            let watermark = DurableWatermark {
                stream_id,
                provider_epoch,
                broker_epoch: 0,
                last_durable_sequence: None,
                checkpoint_anchor,
            };
            let delivery = RecordDelivery {
                subscription_id: stream_id,
                record_id: RecordId::Fast(FastRecordId { provider_epoch, broker_epoch: 0, sequence: 0 }),
                header: append.header(),
                payload: append.payload.into(),
                append_receipt: None,
                lease: None,
                delivery_state_receipt: None,
                durable_watermark: Some(watermark),
            };
            ServerFrame(ServerMessage::Delivery(delivery)).to_bytes()
        };
        for (is_encrypted, expected) in [(false, [false, true, false, false]), (true, [false, true, true, true])] {
            let mut deflater = Deflater::new(is_encrypted);
            let is_matched = |lane| deflater.compress(&delivery(lane)).expect("compressed").expect("small").len() < 500;
            assert_eq!([7, 7, 8, 7].map(is_matched), expected);
            assert_eq!(deflater.compress(&joined::join(&[delivery(7), delivery(8)])).expect("skipped"), None);
        }
    }

    #[test]
    fn a_message_is_inflated_only_within_its_bound() {
        for content in [Vec::new(), noise(0, 5_000), vec![7; 100_000]] {
            assert_eq!(inflate(&deflated(&content), 100_000), Some(content));
        }
        assert_eq!(inflate(&deflated(&vec![7; 100_001]), 100_000), None);
        assert_eq!(inflate(&[0xff; 8], 100_000), None);
    }

    #[test]
    fn an_offer_that_limits_the_server_is_declined() {
        let offers = |value: &str| {
            is_offered(&HeaderMap::from_iter([(header::SEC_WEBSOCKET_EXTENSIONS, value.parse().expect("a header"))]))
        };
        assert!(offers("permessage-deflate") && offers("other, permessage-deflate; client_max_window_bits=10"));
        assert!(!offers("permessage-deflate; server_no_context_takeover") && !offers("x-webkit-deflate-frame"));
        assert!(!offers("permessage-deflate; server_max_window_bits=9"));
    }
}
