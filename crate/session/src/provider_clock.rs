//! The provider's clock as told from ours. Grants, sessions and receipts are dated by it (§7, §11.1, §13.2), and people's
//! devices may be minutes or hours off.

/// A challenge is taken to live for at least so long.
const LEAST_CHALLENGE_LIFE_MS: u64 = 10_000;
/// No clock is corrected by more: what we sign is dated by it, and the provider is not to choose any date.
const MAX_CORRECTION_MS: u64 = 86_400_000;
/// A stated time that differs by less changes nothing.
const TOLERANCE_MS: u64 = 2_000;

/// What our clock lacks to the provider's: nothing, until what the provider said at a known moment shows that this cannot be;
/// then the least that explains it, at most a day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ProviderClock {
    offset_ms: i64,
    /// Our time never goes back. The device's clock shows this much less.
    set_back_ms: u64,
}

impl ProviderClock {
    /// What is added to our time, in milliseconds; negative when our clock is ahead.
    pub const fn offset_ms(self) -> i64 {
        self.offset_ms
    }

    /// What is added to the time that the device shows, in milliseconds.
    pub const fn device_offset_ms(self) -> i64 {
        self.offset_ms.saturating_add_unsigned(self.set_back_ms)
    }

    /// The time that the device shows at ours.
    pub const fn device_ms(self, our_ms: u64) -> u64 {
        our_ms.saturating_sub(self.set_back_ms)
    }

    /// Records how far the device's clock was set back in total. The limit of a day counts from the device's clock.
    pub const fn set_back(&mut self, total_ms: u64) {
        self.set_back_ms = total_ms;
    }

    /// This clock with the estimate of a session. The session's copy may predate a step of the device's clock, which nothing would repeat.
    #[must_use]
    pub const fn with_offset_of(self, session: Self) -> Self {
        Self { offset_ms: session.offset_ms, ..self }
    }

    /// Takes the time that the provider stated between `asked_at_ms` and `now_ms` of our clock.
    /// Returns false if that needs a correction of more than a day.
    pub fn stated(&mut self, at_ms: u64, asked_at_ms: u64, now_ms: u64) -> bool {
        let earliest_ms = self.provider_ms(asked_at_ms).saturating_sub(TOLERANCE_MS);
        let latest_ms = self.provider_ms(now_ms).saturating_add(TOLERANCE_MS);
        (earliest_ms..=latest_ms).contains(&at_ms) || self.correct(at_ms, now_ms)
    }

    /// The provider's time at ours.
    pub const fn provider_ms(self, our_ms: u64) -> u64 {
        our_ms.saturating_add_signed(self.offset_ms)
    }

    /// Our time at the provider's.
    pub const fn our_ms(self, provider_ms: u64) -> u64 {
        provider_ms.saturating_add_signed(self.offset_ms.saturating_neg())
    }

    /// A challenge that was asked for at `asked_at_ms` of our clock had not expired then: where it had, we are ahead. One that came
    /// late, as after a sleep, says nothing of the clock.
    pub(crate) fn challenged(&mut self, asked_at_ms: u64, expires_at_ms: u64) {
        if self.provider_ms(asked_at_ms) > expires_at_ms {
            self.correct(expires_at_ms.saturating_sub(LEAST_CHALLENGE_LIFE_MS), asked_at_ms);
        }
    }

    /// What the provider dated `at_ms` is known to us at `now_ms` of our clock: it lies in the past, or we are behind.
    pub fn happened(&mut self, at_ms: u64, now_ms: u64) {
        if self.provider_ms(now_ms) < at_ms {
            self.correct(at_ms, now_ms);
        }
    }

    fn correct(&mut self, provider_ms: u64, our_ms: u64) -> bool {
        let is_allowed = provider_ms.abs_diff(self.device_ms(our_ms)) <= MAX_CORRECTION_MS;
        if is_allowed {
            self.offset_ms =
                provider_ms.saturating_sub(our_ms).cast_signed() - our_ms.saturating_sub(provider_ms).cast_signed();
        }
        is_allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_800_000_000_000;
    const HOUR: u64 = 3_600_000;

    #[test]
    fn a_clock_that_may_be_right_is_believed() {
        let mut clock = ProviderClock::default();
        clock.challenged(NOW, NOW);
        clock.challenged(NOW, NOW + HOUR);
        clock.happened(NOW, NOW);
        clock.happened(0, NOW);
        assert_eq!(clock, ProviderClock::default());
        assert_eq!((clock.provider_ms(NOW), clock.our_ms(NOW)), (NOW, NOW));
    }

    #[test]
    fn a_clock_that_is_ahead_is_corrected_by_a_challenge() {
        let mut clock = ProviderClock::default();
        clock.challenged(NOW + HOUR, NOW + 30_000);
        assert_eq!(clock.provider_ms(NOW + HOUR), NOW + 20_000);
        assert_eq!(clock.our_ms(NOW + 20_000), NOW + HOUR);
        let corrected = clock;
        clock.challenged(NOW + HOUR + 500, NOW + 30_400);
        assert_eq!(clock, corrected, "the next one is good");
    }

    #[test]
    fn a_clock_that_is_behind_is_corrected_by_what_happened() {
        let mut clock = ProviderClock::default();
        clock.happened(NOW + HOUR, NOW);
        assert_eq!((clock.offset_ms(), clock.provider_ms(NOW)), (HOUR.cast_signed(), NOW + HOUR));
    }

    #[test]
    fn a_stated_time_corrects_in_both_directions() {
        let mut clock = ProviderClock::default();
        assert!(clock.stated(NOW + 1_000, NOW, NOW + 100));
        assert_eq!(clock, ProviderClock::default());
        for at_ms in [NOW + HOUR, NOW - HOUR, NOW] {
            assert!(clock.stated(at_ms, NOW - 100, NOW));
            assert_eq!(clock.provider_ms(NOW), at_ms);
        }
    }

    #[test]
    fn a_device_that_was_days_ahead_is_corrected_after_it_is_set_back() {
        let (mut clock, ours) = (ProviderClock::default(), NOW + 72 * HOUR);
        assert!(!clock.stated(NOW, ours, ours));
        clock.set_back(72 * HOUR);
        assert!(clock.stated(NOW, ours, ours));
        assert_eq!((clock.provider_ms(ours), clock.device_offset_ms()), (NOW, 0));
    }

    #[test]
    fn nobody_moves_it_by_more_than_a_day() {
        for at_ms in [0, NOW + MAX_CORRECTION_MS + 1, u64::MAX] {
            let mut clock = ProviderClock::default();
            clock.happened(at_ms, NOW);
            clock.challenged(NOW, at_ms);
            assert_eq!(clock, ProviderClock::default(), "{at_ms}");
        }
        assert_eq!(ProviderClock { offset_ms: -1, set_back_ms: 0 }.provider_ms(0), 0);
        assert_eq!(ProviderClock { offset_ms: i64::MIN, set_back_ms: 0 }.our_ms(u64::MAX), u64::MAX);
    }
}
