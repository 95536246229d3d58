//! Limits of a stream's configuration (§4.2), with the default governance values of §18.
//!
//! Retention may be longer than §18 allows, because a self-hosted provider sells no storage.

use alloc::format;
use alloc::string::String;
use core::ops::RangeInclusive;

use remuda_wire::bound::{MAX_ATTEMPTS, MAX_BATCH_PAYLOAD_BYTES, MAX_BATCH_RECORDS};
use remuda_wire::chain::{DeliveryClass, StreamConfig};

const DAY_MS: u64 = 86_400_000;
/// The retention of a stream that keeps its records until they are deleted. It is the largest exact JavaScript integer.
pub const FOREVER_MS: u64 = (1 << 53) - 1;

/// Checks a configuration.
///
/// # Errors
/// A sentence that names the first field out of range, its value and its range.
pub fn validate(config: &StreamConfig, class: DeliveryClass) -> Result<(), String> {
    let message_bytes = u64::from(config.max_message_bytes);
    within("maxMessageBytes", message_bytes, 1..=262_144)?;
    within("maxLanes", config.max_lanes.into(), 1..=16_384)?;
    within("maxAppendBytesPerSec", config.max_append_bytes_per_sec, 0..=config.max_delivered_bytes_per_sec)?;
    within("retentionMs", config.retention_ms, 1..=FOREVER_MS)?;
    match class {
        DeliveryClass::Standard => {
            within("idempotencyHorizonMs", config.idempotency_horizon_ms, 0..=7 * DAY_MS)?;
            within("maxVisibilityMs", config.max_visibility_ms, 0..=900_000)?;
            within("defaultVisibilityMs", config.default_visibility_ms, 0..=config.max_visibility_ms)?;
            within("defaultMaxAttempts", config.default_max_attempts.into(), 1..=MAX_ATTEMPTS.into())
        }
        DeliveryClass::Fast => {
            within("fastBatchMaxMs", config.fast_batch_max_ms.into(), 1..=1_000)?;
            let max_records = MAX_BATCH_RECORDS.min(MAX_BATCH_PAYLOAD_BYTES / message_bytes);
            within("fastBatchMaxRecords", config.fast_batch_max_records.into(), 1..=max_records)
        }
    }
}

fn within(field: &str, value: u64, range: RangeInclusive<u64>) -> Result<(), String> {
    if range.contains(&value) {
        return Ok(());
    }
    Err(format!("`config.{field}` must be from {} to {}, not {value}.", range.start(), range.end()))
}
