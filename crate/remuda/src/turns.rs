//! Lets concurrent calls run one at a time, in the order of their arrival. The mutex of `futures_util` keeps no order.

use std::cell::Cell;

use futures_channel::oneshot;

#[derive(Default)]
pub struct Turns {
    /// Resolves when the latest turn has ended.
    latest: Cell<Option<oneshot::Receiver<()>>>,
}

impl Turns {
    /// Waits until the previous call has ended or was dropped. This turn lasts until the result is dropped.
    pub async fn take(&self) -> oneshot::Sender<()> {
        let (turn, ended) = oneshot::channel();
        if let Some(earlier) = self.latest.replace(Some(ended)) {
            let (Ok(()) | Err(oneshot::Canceled)) = earlier.await;
        }
        turn
    }
}
