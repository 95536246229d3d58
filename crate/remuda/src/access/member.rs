//! The state that `connect` adds to a connection.

use std::cell::RefCell;
use std::rc::Rc;

use futures_channel::mpsc::{channel, Receiver, Sender};
use remuda_client::Append;
use remuda_position::outbox::writes::NewEntry;
use remuda_position::outbox::AppendOrder;

use super::stored::DEFAULT_USER;
use super::Source;
use crate::authors::Authors;
use crate::messages::Lineage;
use crate::turns::Turns;
use crate::{Client, Failure, Remuda, Storage};

pub struct Member {
    pub source: Rc<Source>,
    pub authors: Option<Authors>,
    /// Whether this device has used a stream that the current one replaced.
    pub has_formers: bool,
    lineage: Rc<Lineage>,
    /// Wakes the task that releases held entries.
    on_held: RefCell<Option<Sender<()>>>,
    /// An append's turn ends when it has stored its lane's name.
    appends: Turns,
}

impl Member {
    pub fn new(source: Rc<Source>, authors: Option<Authors>, has_formers: bool, lineage: Lineage) -> Self {
        Self {
            source,
            authors,
            has_formers,
            lineage: Rc::new(lineage),
            on_held: RefCell::default(),
            appends: Turns::default(),
        }
    }

    /// Yields after this tab has stored one or more appends that must wait behind held entries.
    pub fn held_appends(&self) -> Receiver<()> {
        let (sender, receiver) = channel(0);
        self.on_held.replace(Some(sender));
        receiver
    }

    /// Stores the lane's name before the append. Concurrent calls keep their order.
    pub async fn enqueue(&self, client: &Client, append: Append, order: AppendOrder) -> Result<u64, Failure> {
        let own_turn = self.appends.take().await;
        self.source.save_lanes(client).await?;
        let (hold, _writing) = self.source.hold().await?;
        drop(own_turn);
        let mut entry = NewEntry::new(client.seal_for_outbox(append, false)?, order);
        entry.hold = Some(hold);
        let added = client.add_to_outbox(entry).await?;
        if let Some(sender) = self.on_held.borrow_mut().as_mut().filter(|_| added.is_held) {
            // A full channel wakes the task anyway.
            let (Ok(()) | Err(_)) = sender.try_send(());
        }
        Ok(added.number)
    }
}

impl Remuda {
    /// Without an access endpoint, a stream has no known predecessor.
    pub(crate) fn lineage(&self) -> Rc<Lineage> {
        let first = || Rc::new(Lineage::first(self.client().stream_id));
        self.member().map_or_else(first, |member| Rc::clone(&member.lineage))
    }

    /// The user whom the access endpoint has named. Otherwise it is the user of the [`Storage`], or `default`.
    ///
    /// After an offline start it is this browser's last user. If the endpoint then names another, the connection ends.
    pub fn user(&self) -> String {
        let named = self.member().and_then(|member| member.source.answer().named_user.clone());
        named.unwrap_or_else(|| match self.storage() {
            Storage::Durable { user, .. } => user.clone(),
            Storage::Memory => DEFAULT_USER.to_owned(),
        })
    }
}
