//! The application's handle of a list.

use std::cell::Cell;
use std::future::IntoFuture;
use std::marker::PhantomData;
use std::rc::Rc;

use futures_util::future::{abortable, AbortHandle, LocalBoxFuture};
use futures_util::FutureExt;
use remuda_wire::range::MAX_LAST_RECORDS;
use serde::de::DeserializeOwned;
use serde::Serialize;
use wasm_bindgen_futures::spawn_local;

use super::follow::Follower;
use super::{Entry, Skipped};
use crate::{ErrorKind, Failure, Remuda, Ticket};

impl Remuda {
    /// Opens a lane as a list of JSON messages. Await the result to start at the oldest retained message.
    ///
    /// The list has the same entries as `messages(lane).list()` of the npm package.
    pub fn messages<T>(&self, lane: &str) -> MessagesRequest<T> {
        MessagesRequest { remuda: self.clone(), lane: lane.to_owned(), last: None, data: PhantomData }
    }
}

/// The result of [`Remuda::messages`]. Awaiting it gives the [`Messages`].
///
/// The list then has the stored messages. A device without any first waits for the provider's, unless it is offline.
/// It fails with `misuse/argument`, a `store/…`, or the failure that ends the subscription.
#[must_use = "await it to open the list"]
pub struct MessagesRequest<T> {
    remuda: Remuda,
    lane: String,
    last: Option<u32>,
    data: PhantomData<T>,
}

impl<T> MessagesRequest<T> {
    /// Starts with the latest `count` messages, from 1 to 10,000. A later visit starts with the latest stored ones.
    pub fn last(self, count: u32) -> Self {
        Self { last: Some(count), ..self }
    }
}

impl<T: DeserializeOwned + 'static> IntoFuture for MessagesRequest<T> {
    type Output = Result<Messages<T>, Failure>;
    type IntoFuture = LocalBoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let Self { remuda, lane, last, .. } = self;
            if last.is_some_and(|count| !(1..=MAX_LAST_RECORDS).contains(&count)) {
                return Err(Failure::argument("Pass from 1 to 10,000 to `last`."));
            }
            let follower = Rc::new(Follower::new(remuda.clone(), remuda.lane(&lane), last)?);
            if let Err(failure) = follower.open().await {
                return Err(remuda.explain(remuda.ended().unwrap_or(failure)).await);
            }
            let running = Rc::clone(&follower);
            let (task, abort) = abortable(async move { running.run().await });
            spawn_local(task.map(drop));
            Ok(Messages { seen: Cell::new(follower.version.get()), follower, _task: Rc::new(Task(abort)) })
        })
    }
}

struct Task(AbortHandle);

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// The messages of one lane, with the user's unsent ones at the end. It follows the lane until its last clone is dropped.
pub struct Messages<T> {
    follower: Rc<Follower<T>>,
    _task: Rc<Task>,
    /// The version at which [`Self::changed`] last returned.
    seen: Cell<u64>,
}

impl<T> Clone for Messages<T> {
    fn clone(&self) -> Self {
        Self { follower: Rc::clone(&self.follower), _task: Rc::clone(&self._task), seen: self.seen.clone() }
    }
}

impl<T: DeserializeOwned> Messages<T> {
    /// The entries, oldest first. It is empty once the user has signed out, or has turned out to be another.
    pub fn list(&self) -> Vec<Entry<T>>
    where
        T: Clone,
    {
        let has_lost_user = |it: Failure| it.kind() == ErrorKind::SignedOut;
        if self.follower.remuda.ended().is_some_and(has_lost_user) {
            return Vec::new();
        }
        self.follower.list.borrow().entries().cloned().collect()
    }

    /// The gaps and the records that are no messages, as far as the list has read.
    pub fn skipped(&self) -> Vec<Skipped> {
        self.follower.list.borrow().skipped.clone()
    }

    /// Whether the list has the messages that the provider had when it opened. Until then, an empty list may be loading.
    pub fn is_caught_up(&self) -> bool {
        self.follower.is_caught_up.get()
    }

    /// False once the list starts with the oldest retained message.
    pub fn has_earlier(&self) -> bool {
        self.follower.has_earlier.get()
    }

    /// Waits until the list has changed since this clone's last call. Dropping the future loses no change.
    ///
    /// # Errors
    /// The failure that has ended the subscription or the connection. It comes after the last change.
    pub async fn changed(&self) -> Result<(), Failure> {
        loop {
            let version = self.follower.version.get();
            if self.seen.replace(version) != version {
                return Ok(());
            }
            self.follower.failure.borrow().clone().map_or(Ok(()), Err)?;
            let woken = self.follower.waiters.borrow_mut().next();
            woken.await;
        }
    }

    /// Adds `count` earlier messages to the front of the list, and returns the number that it found.
    /// Fewer mean that the retained history starts there, or that the client is offline and has stored no more.
    ///
    /// # Errors
    /// [`ErrorKind::Offline`] if none is stored and the provider cannot be reached. Otherwise a `verify/…` or a `store/…`.
    pub async fn load_earlier(&self, count: usize) -> Result<usize, Failure> {
        self.follower.load_earlier(count).await
    }

    /// Stores a message in the outbox, also offline. The list has it when this returns.
    ///
    /// # Errors
    /// The message is not stored: `misuse/argument` if its JSON does not parse as `T`, or a failure of [`Remuda::append`].
    pub async fn append(&self, data: &T) -> Result<Ticket, Failure>
    where
        T: Serialize,
    {
        let unreadable = |error| Failure::argument(&format!("Readers could not parse the message's JSON: {error}."));
        let payload = serde_json::to_vec(data).map_err(unreadable)?;
        serde_json::from_slice::<T>(&payload).map_err(unreadable)?;
        let Follower { remuda, lane_id, .. } = &*self.follower;
        let ticket = remuda.append(*lane_id, payload).await?;
        if let Err(failure) = self.follower.read_outbox().await {
            remuda.link().report(failure);
        }
        Ok(ticket)
    }

    /// Deletes an entry that has failed, or takes back an unsent one. After a success it is never sent.
    ///
    /// # Errors
    /// `client/already-sent` if the provider may have the message, a `store/…`, or the failure that has ended the connection.
    pub async fn dismiss(&self, entry: &Entry<T>) -> Result<(), Failure> {
        let is_confirmed = |it: &Entry<T>| it.key == entry.key && it.state == super::State::Confirmed;
        if self.follower.list.borrow().entries().any(is_confirmed) {
            return Err(crate::access::already_sent());
        }
        let numbers = self.follower.list.borrow().numbers_of(&entry.key);
        for number in numbers {
            self.follower.remuda.dismiss(number).await?;
        }
        self.follower.read_outbox().await
    }
}
