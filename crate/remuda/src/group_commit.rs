//! Appends that arrive while a write to the outbox is under way share the next transaction.

use std::cell::RefCell;
use std::rc::Rc;

use futures_channel::oneshot;
use remuda_position::outbox::rows::Address;
use remuda_position::outbox::writes::{Added, NewEntry};
use remuda_position::StoreError;
use remuda_web::store::AnyStore;
use wasm_bindgen_futures::spawn_local;

type Waiting = (NewEntry, oneshot::Sender<Result<Added, StoreError>>);

/// The appends for the next transaction; `None` while nothing is being written.
#[derive(Clone, Default)]
pub(crate) struct GroupCommit(Rc<RefCell<Option<Vec<Waiting>>>>);

impl GroupCommit {
    /// Returns the entry number once the entry is durable. Numbers follow the order of the calls.
    pub async fn enqueue(&self, store: &Rc<AnyStore>, outbox: Address, append: NewEntry) -> Result<Added, StoreError> {
        let (sender, stored) = oneshot::channel();
        if self.0.borrow().is_none() {
            spawn_local(self.clone().write(Rc::clone(store), outbox));
        }
        self.0.borrow_mut().get_or_insert_default().push((append, sender));
        stored.await.unwrap_or(Err(StoreError::Aborted))
    }

    async fn write(self, store: Rc<AnyStore>, outbox: Address) {
        while let Some(group) = self.0.replace(Some(Vec::new())).filter(|group| !group.is_empty()) {
            let (appends, senders): (Vec<_>, Vec<_>) = group.into_iter().unzip();
            let adding = async { outbox.add(store.outboxes(true)?, appends).await };
            let results = adding.await.unwrap_or_else(|error| vec![Err(error); senders.len()]);
            for (sender, result) in senders.into_iter().zip(results) {
                // The caller may have stopped waiting.
                let _ = sender.send(result);
            }
        }
        self.0.take();
    }
}
