//! How many bytes share one HTTP request.

const FIRST_BYTES: usize = 128 << 10;
/// Half of nginx's default limit.
const MAX_BYTES: usize = 512 << 10;
/// A handshake can be this large, so a smaller body is not lost for its size.
const MIN_BYTES: usize = 4 << 10;
/// Each growth that is lost makes the next one wait for this many times as many answers.
const PATIENCE_FACTOR: u32 = 8;

/// The size up to which requests share a body. A single request may exceed it.
///
/// A proxy can refuse a large body, and a poor link can fail to carry it, although each of its requests would pass.
/// A browser hides a refusal without CORS headers, so a lost batch may have been too large too.
#[derive(Clone, Copy, Debug)]
pub struct BodyLimit {
    bytes: usize,
    ceiling: usize,
    /// The full batches that were answered at this size.
    answers: u32,
    /// How many of them double the size.
    patience: u32,
    /// Whether the size has doubled, and no full batch has passed since.
    is_untried: bool,
}

impl BodyLimit {
    /// The limit of a link that has carried nothing yet.
    pub const FIRST: Self = Self { bytes: FIRST_BYTES, ceiling: MAX_BYTES, answers: 0, patience: 1, is_untried: false };

    /// Whether several requests of this total size may share a body.
    pub const fn admits(&self, bytes: usize) -> bool {
        bytes <= self.bytes
    }

    /// A body was answered, and the limit had held further requests back from it.
    pub fn answered_full(&mut self) {
        if core::mem::take(&mut self.is_untried) {
            self.patience = 1;
        }
        self.answers += 1;
        if self.answers >= self.patience {
            self.is_untried = self.bytes < self.ceiling;
            self.resize(2 * self.bytes);
        }
    }

    /// A body of several requests got no usable answer.
    pub fn lost(&mut self, bytes: usize) {
        if bytes <= MIN_BYTES {
            return;
        }
        if core::mem::take(&mut self.is_untried) {
            self.patience = self.patience.saturating_mul(PATIENCE_FACTOR);
        }
        self.resize((bytes / 2).max(MIN_BYTES));
    }

    /// A proxy has answered a body of several requests with HTTP 413.
    pub fn refused(&mut self, bytes: usize) {
        self.ceiling = bytes / 2;
        self.resize(self.ceiling);
    }

    fn resize(&mut self, bytes: usize) {
        (self.bytes, self.answers) = (bytes.min(self.ceiling), 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The losses among 500 full bodies, on a link that loses those above `most` bytes.
    fn losses(limit: &mut BodyLimit, most: usize) -> usize {
        let mut losses = 0;
        for _ in 0..500 {
            if limit.bytes > most {
                losses += 1;
                limit.lost(limit.bytes);
            } else {
                limit.answered_full();
            }
        }
        losses
    }

    #[test]
    fn it_settles_below_a_hidden_limit() {
        for most in [5_000, 20_000, 100_000, 300_000] {
            let mut limit = BodyLimit::FIRST;
            assert!(losses(&mut limit, most) <= 8, "{most}");
            assert!(limit.admits(most / 2));
        }
    }

    #[test]
    fn it_grows_again_right_after_an_outage() {
        let mut limit = BodyLimit::FIRST;
        assert_eq!(losses(&mut limit, 0), 500);
        (0..7).for_each(|_| limit.answered_full());
        assert!(limit.admits(MAX_BYTES));
    }
}
