//! Appends that arrive while a write to the outbox is under way share the next transaction.
//! In the leading tab, those that the engine clears are stored as sent.

use std::cell::RefCell;
use std::rc::Rc;

use futures_channel::oneshot;
use remuda_position::outbox::rows::Address;
use remuda_position::outbox::writes::{Added, NewEntry};
use remuda_position::StoreError;
use remuda_web::driver::Commands;
use remuda_web::store::AnyStore;
use wasm_bindgen_futures::spawn_local;

type Waiting = (NewEntry, oneshot::Sender<Result<Added, StoreError>>);

#[derive(Default)]
pub(crate) struct GroupCommit {
    /// The appends for the next transaction; `None` while nothing is being written.
    next: RefCell<Option<Vec<Waiting>>>,
    /// The queue of this tab's latest driver. One that has ended clears nothing.
    pub driver: RefCell<Option<Commands>>,
}

impl GroupCommit {
    /// Returns the entry number once the entry is durable. Numbers follow the order of the calls.
    pub async fn enqueue(
        self: &Rc<Self>,
        store: &Rc<AnyStore>,
        outbox: Address,
        append: NewEntry,
    ) -> Result<Added, StoreError> {
        let (sender, stored) = oneshot::channel();
        if self.next.borrow().is_none() {
            spawn_local(Rc::clone(self).write(Rc::clone(store), outbox));
        }
        self.next.borrow_mut().get_or_insert_default().push((append, sender));
        stored.await.unwrap_or(Err(StoreError::Aborted))
    }

    async fn write(self: Rc<Self>, store: Rc<AnyStore>, outbox: Address) {
        while let Some(group) = self.next.replace(Some(Vec::new())).filter(|group| !group.is_empty()) {
            let (appends, senders): (Vec<_>, Vec<_>) = group.into_iter().unzip();
            let results =
                self.add(&store, &outbox, appends).await.unwrap_or_else(|error| vec![Err(error); senders.len()]);
            for (sender, result) in senders.into_iter().zip(results) {
                // The caller may have stopped waiting.
                let _ = sender.send(result);
            }
        }
        self.next.take();
    }

    async fn add(
        &self,
        store: &AnyStore,
        outbox: &Address,
        appends: Vec<NewEntry>,
    ) -> Result<Vec<Result<Added, StoreError>>, StoreError> {
        let (driver, appends) = (self.driver.borrow().clone(), Rc::new(appends));
        let clearance = match &driver {
            Some(driver) => driver.clearance(Rc::clone(&appends)).await,
            None => None,
        };
        let mut appends = Rc::unwrap_or_clone(appends);
        let rows = match clearance {
            Some(clearance) => {
                let (rows, fence) = store.fenced_outboxes().await?;
                for append in appends.iter_mut().take(clearance.count) {
                    append.is_cleared = fence == clearance.fence;
                    append.after = clearance.after;
                }
                rows
            }
            None => store.outboxes(true)?,
        };
        let results = outbox.add(rows, appends).await?;
        if let Some(driver) = driver {
            driver.cleared(results.iter().flatten().filter(|it| it.is_sent).map(|it| it.number).collect());
        }
        Ok(results)
    }
}
