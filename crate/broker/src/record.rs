//! A record before it has an id.

use remuda_wire::record::{RecordHeader, RecordKind, RecordOrigin};
use remuda_wire::request::AppendRequest;
use remuda_wire::{bound, object, Bytes, Bytes24, Bytes32};

object! {
    /// A record without its id.
    pub struct StoredRecord {
        header: RecordHeader,
        payload: Bytes<{ bound::MAX_INLINE_MESSAGE_BYTES }>,
    }
}

impl From<AppendRequest> for StoredRecord {
    fn from(body: AppendRequest) -> Self {
        Self { header: body.header(), payload: body.payload }
    }
}

/// The header of a client's application record.
pub fn application_header(
    stream_id: &Bytes32,
    lane_id: &Bytes32,
    client_message_id: &Bytes32,
    created_at_ms: u64,
) -> RecordHeader {
    RecordHeader {
        stream_id: *stream_id,
        lane_id: *lane_id,
        origin: RecordOrigin::Client,
        kind: RecordKind::Application,
        client_message_id: *client_message_id,
        created_at_ms,
        visible_after_ms: 0,
        expires_at_ms: 0,
        encryption_generation: 0,
        nonce: Bytes24::ZERO,
    }
}
