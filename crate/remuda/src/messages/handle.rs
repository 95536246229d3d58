//! The application's handle of a list.

use std::cell::Cell;
use std::future::IntoFuture;
use std::marker::PhantomData;
use std::rc::Rc;

use futures_util::future::LocalBoxFuture;
use remuda_wire::range::MAX_LAST_RECORDS;
use serde::de::DeserializeOwned;
use serde::Serialize;

use super::conversation::Conversation;
use super::signal::Task;
use super::{change, Entry, Skipped};
use crate::{Failure, Remuda, Ticket};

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
            match Conversation::open(&remuda, remuda.lane(&lane), last).await {
                Ok((list, task)) => Ok(Messages { seen: Cell::new(list.signal.version()), list, _task: Rc::new(task) }),
                Err(failure) => Err(remuda.cause_of(failure).await),
            }
        })
    }
}

/// The messages of one lane, with their edits and reactions, and with the user's unsent ones at the end.
/// It follows the lane until its last clone is dropped.
pub struct Messages<T> {
    list: Rc<Conversation<T>>,
    _task: Rc<Task>,
    /// The version at which [`Self::changed`] last returned.
    seen: Cell<u64>,
}

impl<T> Clone for Messages<T> {
    fn clone(&self) -> Self {
        Self { list: Rc::clone(&self.list), _task: Rc::clone(&self._task), seen: self.seen.clone() }
    }
}

impl<T: DeserializeOwned> Messages<T> {
    /// The entries, oldest first. It is empty once the user has signed out, or has turned out to be another.
    pub fn list(&self) -> Vec<Entry<T>>
    where
        T: Clone,
    {
        if self.list.remuda.has_lost_user() {
            return Vec::new();
        }
        self.list.entries()
    }

    /// The gaps and the records that are no messages, as far as the list has read.
    pub fn skipped(&self) -> Vec<Skipped> {
        self.list.messages.list.borrow().skipped.clone()
    }

    /// Whether the list has the messages and the changes that the provider had when it opened.
    /// Until then, an empty list may be loading.
    pub fn is_caught_up(&self) -> bool {
        self.list.is_caught_up()
    }

    /// False once the list starts with the oldest retained message.
    pub fn has_earlier(&self) -> bool {
        self.list.messages.has_earlier.get()
    }

    /// Waits until the list has changed since this clone's last call. Dropping the future loses no change.
    ///
    /// # Errors
    /// The failure that has ended the subscription or the connection. It comes after the last change.
    pub async fn changed(&self) -> Result<(), Failure> {
        self.list.signal.changed_since(&self.seen).await
    }

    /// Adds `count` earlier messages to the front of the list, and returns the number that it found.
    /// Fewer mean that the retained history starts there, or that the client is offline and has stored no more.
    ///
    /// # Errors
    /// [`crate::ErrorKind::Offline`] if none is stored and the provider cannot be reached.
    /// Otherwise a `verify/…` or a `store/…`.
    pub async fn load_earlier(&self, count: usize) -> Result<usize, Failure> {
        self.list.load_earlier(count).await
    }

    /// Stores a message in the outbox, also offline. The list has it when this returns.
    ///
    /// # Errors
    /// The message is not stored: `misuse/argument` if its JSON does not parse as `T`, or a failure of [`Remuda::append`].
    pub async fn append(&self, data: &T) -> Result<Ticket, Failure>
    where
        T: Serialize,
    {
        self.list.append(self.list.lane_id, encode(data)?).await
    }

    /// Replaces the `data` of the user's own message in every list, also offline and before the message is sent.
    ///
    /// # Errors
    /// `client/not-author`, `provider/verb-denied` for a viewer, and those of [`Self::append`].
    /// `misuse/argument` for an entry of another lane, or one without a known author.
    pub async fn edit(&self, entry: &Entry<T>, data: &T) -> Result<Ticket, Failure>
    where
        T: Serialize,
    {
        let user = self.list.remuda.own_author()?;
        self.list.change(entry, change::edit(entry, user.as_deref(), &encode(data)?)?).await
    }

    /// Adds the user's reaction to a message, or takes it back, also offline. A reaction has up to 64 characters.
    ///
    /// # Errors
    /// Those of [`Self::edit`], except `client/not-author`.
    pub async fn react(&self, entry: &Entry<T>, reaction: &str, is_on: bool) -> Result<Ticket, Failure> {
        let user = self.list.remuda.own_author()?;
        self.list.change(entry, change::reaction(entry, user.as_deref(), reaction, is_on)?).await
    }

    /// Deletes an entry that has failed, or takes back an unsent one, with its unsent edits and reactions.
    /// After a success it is never sent. If only its changes have failed or are unsent, it takes back those.
    ///
    /// # Errors
    /// `client/already-sent` if the provider may have the message, a `store/…`, or the failure that has ended the connection.
    pub async fn dismiss(&self, entry: &Entry<T>) -> Result<(), Failure> {
        self.list.dismiss(entry).await
    }
}

fn encode<T: DeserializeOwned + Serialize>(data: &T) -> Result<String, Failure> {
    let unreadable = |error| Failure::argument(&format!("Readers could not parse the message's JSON: {error}."));
    let json = serde_json::to_string(data).map_err(unreadable)?;
    serde_json::from_str::<T>(&json).map_err(unreadable)?;
    Ok(json)
}
