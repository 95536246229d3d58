//! Lets work outside the engine wait for a session.

use std::cell::{Cell, RefCell};

use futures_channel::oneshot;

/// Open while the client has a session, and after its network loop has ended.
#[derive(Default)]
pub struct SessionGate {
    is_open: Cell<bool>,
    /// Dropping a sender wakes its waiter.
    waiters: RefCell<Vec<oneshot::Sender<()>>>,
}

impl SessionGate {
    pub fn set(&self, is_open: bool) {
        self.is_open.set(is_open);
        if is_open {
            self.waiters.borrow_mut().clear();
        }
    }

    pub async fn opened(&self) {
        if !self.is_open.get() {
            let (waiter, opened) = oneshot::channel();
            self.waiters.borrow_mut().push(waiter);
            let (Ok(()) | Err(oneshot::Canceled)) = opened.await;
        }
    }
}
