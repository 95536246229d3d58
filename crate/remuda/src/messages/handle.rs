//! The application's handle of a list.

use std::cell::Cell;
use std::rc::Rc;

use remuda_wire::Bytes32;
use serde::de::DeserializeOwned;
use serde::Serialize;

use super::open_list::OpenList;
use super::request::{options_around, record_of};
use super::task::Task;
use super::{change, position, Entry, Erasure, Skipped};
use crate::lists::Options;
use crate::{Failure, Remuda, Ticket};

/// The messages of one lane, with their edits and reactions, and with the user's unsent ones at the end.
/// It follows the lane until its last clone is dropped.
pub struct Messages<T> {
    list: Rc<OpenList<T>>,
    _task: Rc<Task>,
    /// The version at which [`Self::changed`] last returned.
    seen: Cell<u64>,
}

impl<T> Clone for Messages<T> {
    fn clone(&self) -> Self {
        Self { list: Rc::clone(&self.list), _task: Rc::clone(&self._task), seen: self.seen.clone() }
    }
}

impl<T: DeserializeOwned + 'static> Messages<T> {
    pub(super) async fn open(remuda: &Remuda, lane_id: Bytes32, options: Options) -> Result<Self, Failure> {
        match OpenList::open(remuda, lane_id, options).await {
            Ok((list, task)) => {
                Ok(Self { seen: Cell::new(list.conversation.signal.version()), list, _task: Rc::new(task) })
            }
            Err(failure) => Err(remuda.cause_of(failure).await),
        }
    }

    /// The message at a position, with its edits and reactions. `None` if it is erased, or if its record is no message.
    ///
    /// # Errors
    /// `misuse/argument`, `client/no-message`, a `verify/…`, or the failure that has ended the connection.
    /// [`crate::ErrorKind::Offline`] unless it is in this list, or among the 50 latest stored messages.
    pub async fn get(&self, position: &str) -> Result<Option<Entry<T>>, Failure>
    where
        T: Clone,
    {
        let OpenList { remuda, lane_id, .. } = &*self.list;
        remuda.ended().map_or(Ok(()), Err)?;
        let wanted = record_of(&remuda.lineage(), position)?;
        let is_wanted = |entry: &Entry<T>| entry.position.as_deref().map(position::of_record) == Some(&wanted);
        if self.is_caught_up() || remuda.is_offline() {
            if let Some(entry) = self.list().into_iter().find(is_wanted) {
                return Ok(Some(entry));
            }
        }
        let single = Self::open(remuda, *lane_id, options_around(wanted.clone(), 0)).await?;
        single.list.until_settled().await?;
        let is_final = single.is_caught_up() || remuda.is_offline();
        is_final.then(|| single.list().into_iter().find(is_wanted)).ok_or_else(Failure::no_session)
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
        self.list.skipped()
    }

    /// Whether the list has the messages and the changes that the provider had when it opened.
    /// Until then, an empty list may be loading.
    pub fn is_caught_up(&self) -> bool {
        self.list.conversation.is_caught_up()
    }

    /// False once the list starts with the oldest retained message.
    pub fn has_earlier(&self) -> bool {
        self.list.has_earlier()
    }

    /// True until a list around a position has reached the latest messages. It then shows new and unsent ones.
    pub fn has_later(&self) -> bool {
        self.list.conversation.has_later()
    }

    /// Waits until the list has changed since this clone's last call. Dropping the future loses no change.
    ///
    /// # Errors
    /// The failure that has ended the subscription or the connection. It comes after the last change.
    pub async fn changed(&self) -> Result<(), Failure> {
        self.list.conversation.signal.changed_since(&self.seen).await
    }

    /// Adds `count` earlier messages to the front of the list, and returns the number that it found.
    /// Fewer mean that the retained history starts there, or that the client is offline and has stored no more.
    ///
    /// # Errors
    /// [`crate::ErrorKind::Offline`] if none is stored and the provider cannot be reached.
    /// Otherwise a `verify/…` or a `store/…`.
    pub async fn load_earlier(&self, count: usize) -> Result<usize, Failure> {
        self.list.conversation.load_earlier(count).await
    }

    /// Adds `count` later messages to the end of a list around a position, and returns the number that it found.
    /// Those are more if it reaches the latest messages.
    ///
    /// # Errors
    /// [`crate::ErrorKind::Offline`], a `verify/…` or a `store/…`.
    pub async fn load_later(&self, count: usize) -> Result<usize, Failure> {
        self.list.conversation.load_later(count).await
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

    /// Erases the user's own message for good, with its edits and reactions. An admin can erase any message.
    ///
    /// It stores the request, and waits while offline. A later connection continues it, also after a recovery.
    /// An unsent message needs no network. This tab's lists leave the message out at once.
    ///
    /// # Errors
    /// `client/erase-denied` without `mayErase` or for another's message, `client/no-message`, or `misuse/argument`.
    /// The request stays stored after `client/erase-unserved`, `client/changes-disputed` and the end of the connection.
    pub async fn erase(&self, entry: &Entry<T>) -> Result<Erasure, Failure> {
        self.list.erase(entry).await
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
