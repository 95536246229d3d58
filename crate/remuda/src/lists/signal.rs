//! Tells the tasks and the handles of a list that it has changed or ended.

use std::cell::{Cell, RefCell};
use std::future::Future;

use crate::connection::Waiters;
use crate::Failure;

#[derive(Default)]
pub struct Signal {
    /// Rises with each change.
    version: Cell<u64>,
    failure: RefCell<Option<Failure>>,
    waiters: RefCell<Waiters>,
}

impl Signal {
    pub fn version(&self) -> u64 {
        self.version.get()
    }

    pub fn raise(&self) {
        self.version.set(self.version.get() + 1);
        self.waiters.borrow_mut().wake();
    }

    pub fn fail(&self, failure: Failure) {
        self.failure.replace(Some(failure));
        self.raise();
    }

    pub fn check(&self) -> Result<(), Failure> {
        self.failure.borrow().clone().map_or(Ok(()), Err)
    }

    /// Resolves at the first change after this call.
    pub fn next(&self) -> impl Future<Output = ()> + Unpin + use<> {
        self.waiters.borrow_mut().next()
    }

    /// Waits for a version other than `seen`, and stores it there. The failure comes after the last change.
    pub async fn changed_since(&self, seen: &Cell<u64>) -> Result<(), Failure> {
        while seen.replace(self.version()) == self.version() {
            self.check()?;
            self.next().await;
        }
        Ok(())
    }
}
