//! Lets concurrent calls run one at a time, in the order of their arrival. The mutex of `futures_util` keeps no order.

use std::cell::Cell;

use futures_channel::oneshot;

/// Ends with a turn. A call that is dropped while it waits passes on the turn for which it has waited.
struct Ending(oneshot::Receiver<Ending>);

#[derive(Default)]
pub struct Turns {
    latest: Cell<Option<Ending>>,
}

/// The next call runs once this is dropped.
pub struct Turn {
    next: Option<oneshot::Sender<Ending>>,
    earlier: Option<Ending>,
}

impl Turns {
    /// Waits until each earlier call has ended or was dropped.
    pub async fn take(&self) -> Turn {
        let (next, ended) = oneshot::channel();
        let mut turn = Turn { next: Some(next), earlier: self.latest.replace(Some(Ending(ended))) };
        while let Some(Ending(earlier)) = &mut turn.earlier {
            turn.earlier = earlier.await.ok();
        }
        turn
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        if let (Some(next), Some(earlier)) = (self.next.take(), self.earlier.take()) {
            // Without a receiver, nobody waits.
            drop(next.send(earlier));
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_call_that_is_dropped_while_it_waits_lets_no_later_one_pass() {
        let turns = Turns::default();
        let first = turns.take().now_or_never();
        assert!(first.is_some() && turns.take().now_or_never().is_none());
        let mut third = Box::pin(turns.take());
        assert!(third.as_mut().now_or_never().is_none());
        drop(first);
        assert!(third.now_or_never().is_some());
    }
}
