//! The reads that start in one turn share a transaction, and end together.
//!
//! Hundreds of lists open at once. A transaction costs several times as much as a request. Reads that end together
//! also take their next steps together, and the worker posts their results in one message.

use std::cell::RefCell;
use std::rc::{Rc, Weak};

use futures_channel::oneshot;
use remuda_position::StoreError;
use wasm_bindgen_futures::spawn_local;

use super::transaction::Transaction;

/// A transaction, and the readers that wait for its other readers.
pub struct Shared {
    pub transaction: Transaction,
    waiting: RefCell<Vec<oneshot::Sender<()>>>,
}

impl Shared {
    pub fn new(transaction: Transaction) -> Rc<Self> {
        Rc::new(Self { transaction, waiting: RefCell::default() })
    }

    /// Resolves once the other readers have left too.
    pub async fn leave(self: Rc<Self>) {
        let (sender, left) = oneshot::channel();
        self.waiting.borrow_mut().push(sender);
        drop(self);
        // The last reader drops the senders.
        let _ = left.await;
    }
}

/// The read transaction of this turn.
#[derive(Default)]
pub struct CurrentRead(Rc<RefCell<Weak<Shared>>>);

impl CurrentRead {
    pub fn join(&self, begin: impl FnOnce() -> Result<Transaction, StoreError>) -> Result<Rc<Shared>, StoreError> {
        if let Some(shared) = self.0.borrow().upgrade() {
            return Ok(shared);
        }
        let shared = Shared::new(begin()?);
        self.0.replace(Rc::downgrade(&shared));
        // The transaction takes requests only until the microtasks of this turn have run.
        let current = Rc::clone(&self.0);
        spawn_local(async move { drop(current.take()) });
        Ok(shared)
    }

    /// Later reads get a new transaction. They must see a write that begins now.
    pub fn end(&self) {
        self.0.take();
    }
}
