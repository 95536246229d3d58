//! Up to when a subscription has seen everything that its provider took.

use remuda_wire::response::DurableWatermark;

/// A batch this close to the provider's present time shows that nothing waits behind it. With the two seconds by which that
/// time may be wrong, it stays below the five seconds that an append of unknown outcome waits.
const FRESH_MS: u64 = 2_500;

/// What the provider said was durable, and when by our clock.
#[derive(Clone, Copy, Debug)]
struct Mark {
    at_ms: u64,
    broker_epoch: u64,
    last_durable: Option<u64>,
}

/// Without the provider's clock, watermarks tell it: after a watermark that was told at a known moment, the next batch of the same epoch has what was
/// being taken at that moment. An epoch that ended before has no such batch, so that it says nothing of the next one.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Seen {
    mark: Option<Mark>,
    until_ms: u64,
}

impl Seen {
    /// In milliseconds of our clock; 0 before anything is known.
    pub(crate) const fn until_ms(self) -> u64 {
        self.until_ms
    }

    /// The provider tells what is durable.
    pub(crate) fn told(&mut self, watermark: &DurableWatermark, now_ms: u64) {
        let DurableWatermark { broker_epoch, last_durable_sequence: last_durable, .. } = *watermark;
        if self.mark.is_none_or(|mark| mark.broker_epoch < broker_epoch) {
            self.mark = Some(Mark { at_ms: now_ms, broker_epoch, last_durable });
        }
    }

    /// A batch that ends at `last_sequence` was verified.
    pub(crate) fn verified(&mut self, broker_epoch: u64, last_sequence: u64) {
        let Some(mark) = self.mark.filter(|mark| mark.broker_epoch == broker_epoch) else { return };
        if mark.last_durable.is_none_or(|last_durable| last_durable < last_sequence) {
            self.until_ms = self.until_ms.max(mark.at_ms);
            self.mark = None;
        }
    }

    /// A verified batch has this date, and the provider's clock shows `provider_ms`. Batches of other lanes bring no watermark.
    pub(crate) const fn dated(&mut self, committed_at_ms: u64, provider_ms: u64, now_ms: u64) {
        if committed_at_ms.abs_diff(provider_ms) <= FRESH_MS {
            self.until_ms = now_ms;
        }
    }
}

#[cfg(test)]
mod tests {
    use remuda_wire::{Bytes32, ProviderEpoch};

    use super::*;

    fn watermark(broker_epoch: u64, last_durable_sequence: Option<u64>) -> DurableWatermark {
        let (stream_id, checkpoint_anchor) = (Bytes32([1; 32]), Bytes32([2; 32]));
        DurableWatermark {
            stream_id,
            provider_epoch: ProviderEpoch,
            broker_epoch,
            last_durable_sequence,
            checkpoint_anchor,
        }
    }

    #[test]
    fn the_batch_after_a_watermark_has_what_was_being_taken_when_it_was_told() {
        let mut seen = Seen::default();
        seen.told(&watermark(0, Some(9)), 1_000);
        seen.told(&watermark(0, Some(19)), 2_000);
        seen.verified(0, 9);
        assert_eq!(seen.until_ms(), 0, "something may have been taken since");
        seen.verified(0, 14);
        assert_eq!(seen.until_ms(), 1_000);
        seen.verified(0, 19);
        assert_eq!(seen.until_ms(), 1_000, "nothing was told meanwhile");
    }

    #[test]
    fn only_a_batch_of_the_present_shows_that_a_subscription_has_caught_up() {
        let mut seen = Seen::default();
        for committed_at_ms in [90_000, 110_000] {
            seen.dated(committed_at_ms, 100_000, 1_000);
        }
        assert_eq!(seen.until_ms(), 0);
        seen.dated(99_900, 100_000, 1_000);
        assert_eq!(seen.until_ms(), 1_000);
    }

    #[test]
    fn an_epoch_that_is_over_says_nothing_of_the_next_one() {
        let mut seen = Seen::default();
        seen.told(&watermark(0, Some(9)), 1_000);
        seen.verified(0, 9);
        seen.verified(1, 20);
        assert_eq!(seen.until_ms(), 0);
        seen.told(&watermark(1, None), 3_000);
        seen.verified(1, 21);
        assert_eq!(seen.until_ms(), 3_000);
    }
}
