//! Rent (§4.5, §6). Amounts are in wei, and heights are effective rent heights.

use remuda_wire::bound::MIN_RATE_PER_BLOCK;
use remuda_wire::chain::StreamConfig;
use remuda_wire::price::BaseRateClass;

/// `CBQS_CREATION_CHARGE_BLOCKS`.
const CREATION_CHARGE_BLOCKS: u128 = 604_800;

/// The rate per block under a base schedule. `None` for no capacity at all, a zero unit or an overflow.
pub fn base_rate(config: &StreamConfig, rates: &BaseRateClass) -> Option<u128> {
    let terms = [
        (config.retained_bytes_limit, rates.retained_unit_bytes, rates.retained_unit_rate_per_block),
        (config.max_append_bytes_per_sec, rates.throughput_unit_bytes_per_sec, rates.throughput_unit_rate_per_block),
        (config.max_delivered_bytes_per_sec, rates.delivered_unit_bytes_per_sec, rates.delivered_unit_rate_per_block),
    ];
    if terms.iter().all(|(capacity, ..)| *capacity == 0) || terms.iter().any(|(_, unit, _)| *unit == 0) {
        return None;
    }
    let rate = terms.into_iter().try_fold(0u128, |sum, (capacity, unit, rate)| {
        sum.checked_add(u128::from(capacity.div_ceil(unit)).checked_mul(rate)?)
    })?;
    Some(rate.max(MIN_RATE_PER_BLOCK))
}

/// The non-refundable charge for creating a stream. `None` on overflow.
pub const fn creation_charge(rate_per_block: u128) -> Option<u128> {
    rate_per_block.checked_mul(CREATION_CHARGE_BLOCKS)
}

/// The rent accrued since the last settlement. `None` for an earlier height or an overflow.
pub fn accrued(rate_per_block: u128, last_settled_block: u64, height: u64) -> Option<u128> {
    rate_per_block.checked_mul(height.checked_sub(last_settled_block)?.into())
}
