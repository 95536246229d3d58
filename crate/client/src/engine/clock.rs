//! Learning the provider's clock, and learning it again after either clock was set.

use remuda_wire::request::AppendRequest;
use remuda_wire::Remedy;

use super::{Engine, Reread};
use crate::append_check::is_misdated;
use crate::failure::Failure;

/// An answer that took longer says too little about the time, for example after a sleep.
const MAX_READING_MS: u64 = 20_000;
/// A receipt from this far in the future makes the engine ask for the time again.
const SUSPECT_MS: u64 = 30_000;

/// The provider's time, as stated with a chain read.
#[derive(Clone, Copy, Debug)]
pub struct TimeReading {
    /// The stated time.
    pub provider_ms: u64,
    /// Our time when the read began.
    pub asked_at_ms: u64,
}

/// What the stated times have shown.
#[derive(Debug, Default)]
pub(super) struct Readings {
    /// Our time at the last one. `None` for a provider that states no time.
    last_at_ms: Option<u64>,
    /// The last one needed a correction of more than a day.
    is_out_of_range: bool,
}

impl Readings {
    pub(super) const fn has_any(&self) -> bool {
        self.last_at_ms.is_some()
    }

    /// No session is opened while the clocks are too far apart.
    pub(super) fn failure(&self) -> Option<Failure> {
        self.is_out_of_range.then(|| {
            Failure::new(
                "client/clock",
                Remedy::Retry,
                "This device's clock is more than a day from the provider's. Correct the clock that is wrong.",
            )
        })
    }
}

impl Engine {
    /// Takes the time that came with a chain read. Call it before [`Engine::handle_chain_read`].
    pub fn handle_time_reading(&mut self, reading: TimeReading, now_ms: u64) {
        if now_ms.saturating_sub(reading.asked_at_ms) > MAX_READING_MS {
            return;
        }
        let mut clock = self.clock;
        let is_out_of_range = !clock.stated(reading.provider_ms, reading.asked_at_ms, now_ms);
        self.readings = Readings { last_at_ms: Some(now_ms), is_out_of_range };
        self.set_clock(clock, now_ms);
        if is_out_of_range {
            self.reopen(now_ms);
        }
    }

    /// The device's clock was set, or the device slept. `set_back_ms` is the total of all steps back.
    pub fn handle_clock_step(&mut self, set_back_ms: u64, is_forward: bool, now_ms: u64) {
        let mut clock = self.clock;
        clock.set_back(set_back_ms);
        self.set_clock(clock, now_ms);
        if self.readings.has_any() && self.in_session {
            self.read_chain();
        } else if is_forward {
            // Without a stated time, only a new challenge shows the provider's clock.
            self.reopen(now_ms);
        }
        self.handle_online(now_ms);
    }

    /// The provider dated a receipt `at_ms`.
    pub(super) fn happened(&mut self, at_ms: u64, now_ms: u64) {
        let mut clock = self.clock;
        let Some(read_at_ms) = self.readings.last_at_ms else {
            clock.happened(at_ms, now_ms);
            return self.set_clock(clock, now_ms);
        };
        // A receipt may date from a time when the provider's clock was ahead, so only a new reading counts.
        let is_suspect = at_ms > clock.provider_ms(now_ms).saturating_add(SUSPECT_MS);
        if is_suspect && now_ms.saturating_sub(read_at_ms) > SUSPECT_MS && self.chain_reread == Reread::No {
            self.read_chain();
        }
    }

    /// The date for an append of an [`crate::Event::Stale`]: its own, unless a standard stream would refuse that.
    pub fn date_for(&self, append: &AppendRequest, now_ms: u64) -> u64 {
        let provider_ms = self.clock.provider_ms(now_ms);
        if self.stream().is_some_and(|stream| is_misdated(append, stream, provider_ms, 0)) {
            provider_ms
        } else {
            append.client_created_at_ms
        }
    }
}
