//! A record before it has an id.

use remuda_wire::delivery::RecordDelivery;
use remuda_wire::record::{FastRecordId, RecordHeader, RecordId, RecordKind, RecordOrigin};
use remuda_wire::request::AppendRequest;
use remuda_wire::response::DurableWatermark;
use remuda_wire::{object, Bytes24, Bytes32, Payload, ProviderEpoch};

object! {
    /// A record without its id.
    pub struct StoredRecord {
        header: RecordHeader,
        payload: Payload,
    }
}

impl StoredRecord {
    /// The record as a fast subscription receives it. `watermark` is that of its epoch.
    pub(crate) fn into_delivery(
        self,
        subscription_id: Bytes32,
        sequence: u64,
        watermark: DurableWatermark,
    ) -> RecordDelivery {
        let id = FastRecordId { provider_epoch: ProviderEpoch, broker_epoch: watermark.broker_epoch, sequence };
        RecordDelivery {
            subscription_id,
            record_id: RecordId::Fast(id),
            header: self.header,
            payload: self.payload,
            append_receipt: None,
            lease: None,
            delivery_state_receipt: None,
            durable_watermark: Some(watermark),
        }
    }
}

impl From<AppendRequest> for StoredRecord {
    fn from(body: AppendRequest) -> Self {
        Self { header: body.header(), payload: body.payload.into() }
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
