//! The vectors of `spec/ERASURE.md`.

use remuda_verify::erasure::check_erasure;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::record::{FastRecordId, RecordId};
use remuda_wire::{Bytes32, Canonical, Payload, ProviderEpoch};
use serde_json::Value;

fn decoded<T: Canonical>(value: &Value) -> T {
    T::from_bytes(&hex::decode(value.as_str().unwrap()).unwrap()).unwrap()
}

#[test]
fn each_erased_record_has_its_verdict() {
    let file: Value = serde_json::from_str(include_str!("../../../pkg/test/vectors/erasure.json")).unwrap();
    let (broker_epoch, sequence) =
        (file["place"]["epoch"].as_u64().unwrap(), file["place"]["sequence"].as_u64().unwrap());
    let text = hex::decode(file["payload"].as_str().unwrap()).unwrap();
    for case in file["cases"].as_array().unwrap() {
        let payload: Payload = decoded(&case["erased"]);
        assert!(payload.is(&text) && payload.is_empty());
        assert_eq!(hex::encode(payload.to_bytes()), case["erased"]);
        assert_eq!(payload.order().unwrap().id(), decoded(&case["orderId"]));
        let record = RecordDelivery {
            subscription_id: Bytes32::ZERO,
            record_id: RecordId::Fast(FastRecordId { provider_epoch: ProviderEpoch, broker_epoch, sequence }),
            header: decoded(&case["header"]),
            payload,
            append_receipt: None,
            lease: None,
            delivery_state_receipt: None,
            durable_watermark: None,
        };
        let authority: Option<Bytes32> = case["authority"].is_string().then(|| decoded(&case["authority"]));
        let verdict = check_erasure(authority.as_ref(), &record, None).map_or_else(|it| it.code(), |()| "accepted");
        assert_eq!(verdict, case["verdict"], "{}", case["name"]);
    }
}
