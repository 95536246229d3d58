//! The last message and the unread count of many lanes: [`Remuda::inbox`].

mod lanes;

use std::cell::Cell;
use std::rc::Rc;

use serde::de::DeserializeOwned;

use self::lanes::Lanes;
use super::task::Task;
use super::Entry;
use crate::{Failure, Remuda};

/// One lane of an [`Inbox`].
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct InboxRow<T> {
    /// As the application has named it.
    pub lane: String,
    /// The last message, verified, with its edits and reactions. `None` if the lane has none, or while the device lacks it.
    pub last: Option<Entry<T>>,
    /// The number of messages after the user's mark, by the provider's word.
    pub unread: u64,
}

impl Remuda {
    /// Follows the last message and the unread count of each lane. It returns with the stored rows, also offline.
    ///
    /// # Errors
    /// `misuse/argument` without an access endpoint, and those of [`Inbox::add`].
    pub async fn inbox<T: DeserializeOwned + 'static>(&self, lanes: &[impl AsRef<str>]) -> Result<Inbox<T>, Failure> {
        let state = Rc::new(Lanes::load(self).await?);
        state.add(owned(lanes)).await?;
        let running = Rc::clone(&state);
        let task = Task::spawn(async move { running.run().await });
        Ok(Inbox { seen: Cell::new(state.signal.version()), lanes: state, _task: Rc::new(task) })
    }
}

/// It follows its lanes until its last clone is dropped. Its requests depend on the changes, and not on the number of lanes.
pub struct Inbox<T> {
    lanes: Rc<Lanes<T>>,
    _task: Rc<Task>,
    /// The version at which [`Self::changed`] last returned.
    seen: Cell<u64>,
}

impl<T> Clone for Inbox<T> {
    fn clone(&self) -> Self {
        Self { lanes: Rc::clone(&self.lanes), _task: Rc::clone(&self._task), seen: self.seen.clone() }
    }
}

impl<T: DeserializeOwned> Inbox<T> {
    /// The latest activity first. It leaves out the lanes that the user may not read, and those that are still loading.
    /// It is empty once the user has signed out, or has turned out to be another.
    pub fn rows(&self) -> Vec<InboxRow<T>>
    where
        T: Clone,
    {
        if self.lanes.remuda.has_lost_user() {
            return Vec::new();
        }
        self.lanes.rows()
    }

    /// Whether the rows have all that the provider has announced. After an offline start it is false until the client connects.
    pub fn is_caught_up(&self) -> bool {
        self.lanes.is_caught_up()
    }

    /// Waits until the rows have changed since this clone's last call. Dropping the future loses no change.
    ///
    /// # Errors
    /// The failure that has ended the inbox or the connection. It comes after the last change.
    pub async fn changed(&self) -> Result<(), Failure> {
        self.lanes.signal.changed_since(&self.seen).await
    }

    /// Returns once the stored rows of these lanes are in [`Self::rows`].
    ///
    /// # Errors
    /// `misuse/argument` for an empty name, a `store/…`, or the failure that has ended the connection.
    pub async fn add(&self, lanes: &[impl AsRef<str>]) -> Result<(), Failure> {
        self.lanes.add(owned(lanes)).await
    }

    /// Stops following these lanes.
    pub async fn remove(&self, lanes: &[impl AsRef<str>]) {
        self.lanes.remove(owned(lanes)).await;
    }

    /// Marks a lane as read through a message's position, or else through the row's last message. A mark only moves forwards.
    /// It returns once the device has stored the mark, also offline. An open inbox then sends it to the user's other devices.
    /// With memory storage it waits for that, unless the client is offline.
    ///
    /// # Errors
    /// `misuse/argument`, `client/no-message` for a position of another lane, a `store/…`,
    /// or the failure that has ended the connection.
    pub async fn mark_read(&self, lane: &str, position: Option<&str>) -> Result<(), Failure> {
        self.lanes.mark_read(lane, position).await
    }
}

fn owned<C: FromIterator<String>>(lanes: &[impl AsRef<str>]) -> C {
    lanes.iter().map(|lane| lane.as_ref().to_owned()).collect()
}
