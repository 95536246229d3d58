//! A connection to one stream: subscriptions as streams, and appends as futures.

mod append;
mod events;
mod former_lanes;
#[cfg(feature = "access")]
pub(crate) mod link;
pub(crate) mod news;
pub(crate) mod progress;
pub(crate) mod reader;
mod snapshot;
mod subscribe;
mod ticket;

use std::cell::RefCell;
use std::rc::Rc;

use remuda_wire::chain::DeliveryClass;
use remuda_wire::Bytes32;

pub use self::events::{Connection, Event, Status};
use self::progress::Progress;
pub(crate) use self::progress::Waiters;
pub use self::ticket::{Receipt, Ticket};
use crate::tabs::{Duty, Tab};
#[cfg(feature = "access")]
use crate::{access::Member, authors::Authors, messages::Companions, messages::OutboxReads, Storage};
use crate::{Client, Config, Failure};

struct Shared {
    tab: Rc<Tab>,
    class: DeliveryClass,
    progress: Rc<RefCell<Progress>>,
    #[cfg(feature = "access")]
    member: std::cell::OnceCell<Rc<Member>>,
    #[cfg(feature = "access")]
    storage: Storage,
    #[cfg(feature = "access")]
    outbox_reads: OutboxReads,
    #[cfg(feature = "access")]
    companions: Companions,
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.tab.client.close();
    }
}

/// A connection to one stream. It closes when its last clone, subscription and ticket are dropped.
///
/// With durable storage, all tabs of a user read and append. One of them runs the network, and another continues after it.
/// After a lost database connection it ends with `store/evicted`, and after a recovery with `client/stream-changed`.
/// Connect again to resume. Unsent appends stay stored, and the next connection sends them.
#[derive(Clone)]
pub struct Remuda(Rc<Shared>);

impl Remuda {
    /// Opens the store and starts the network without waiting for it.
    ///
    /// # Errors
    /// A `store/…`.
    pub async fn open(config: Config, class: DeliveryClass) -> Result<Self, Failure> {
        let remuda = Self::open_stored(config, class).await?;
        remuda.join(()).await?;
        Ok(remuda)
    }

    /// Opens the store for reads and appends. This tab runs no network before [`Self::join`].
    pub(crate) async fn open_stored(config: Config, class: DeliveryClass) -> Result<Self, Failure> {
        #[cfg(feature = "access")]
        let storage = config.storage.clone();
        let tab = Tab::open(config).await?;
        Ok(Self(Rc::new(Shared {
            progress: Rc::clone(&tab.progress),
            tab,
            class,
            #[cfg(feature = "access")]
            member: std::cell::OnceCell::new(),
            #[cfg(feature = "access")]
            storage,
            #[cfg(feature = "access")]
            outbox_reads: OutboxReads::default(),
            #[cfg(feature = "access")]
            companions: Companions::default(),
        })))
    }

    /// Lets this tab lead when its turn comes. Call it once. If that is now, it returns after [`Duty::prepare`].
    pub(crate) async fn join(&self, duty: impl Duty) -> Result<(), Failure> {
        self.0.tab.join(duty).await
    }

    /// Signs every later append, and checks every record that is read.
    #[cfg(feature = "access")]
    pub(crate) fn admit(&self, member: Rc<Member>) {
        crate::authors::check_authors(self.client(), &member.source);
        self.0.member.get_or_init(|| member);
    }

    #[cfg(feature = "access")]
    pub(crate) fn member(&self) -> Option<&Rc<Member>> {
        self.0.member.get()
    }

    #[cfg(feature = "access")]
    fn authors(&self) -> Option<&Authors> {
        self.0.member.get()?.authors.as_ref()
    }

    /// The author that readers will show for this connection's appends.
    #[cfg(feature = "access")]
    pub(crate) fn own_author(&self) -> Result<Option<String>, Failure> {
        self.authors().map(|authors| Ok(authors.own()?.user)).transpose()
    }

    #[cfg(feature = "access")]
    pub(crate) fn outbox_reads(&self) -> &OutboxReads {
        &self.0.outbox_reads
    }

    #[cfg(feature = "access")]
    pub(crate) fn companions(&self) -> &Companions {
        &self.0.companions
    }

    #[cfg(feature = "access")]
    pub(crate) fn storage(&self) -> &Storage {
        &self.0.storage
    }

    /// The time by the provider's clock.
    pub(crate) fn provider_ms(&self) -> u64 {
        self.0.progress.borrow().provider_ms()
    }

    pub(crate) fn ended(&self) -> Option<Failure> {
        self.0.progress.borrow().ended.clone()
    }

    /// Gives `client/stream-changed` for the refusal of a stream that has been replaced.
    pub(crate) async fn explain(&self, failure: Failure) -> Failure {
        #[cfg(feature = "access")]
        if let Some(member) = self.0.member.get() {
            return member.source.explain(failure).await;
        }
        failure
    }

    /// The lower-level client, for lanes, groups, snapshots and keys.
    ///
    /// A command that needs the provider's answer moves the network to this tab.
    pub fn client(&self) -> &Rc<Client> {
        &self.0.tab.client
    }

    /// The id of the lane with this name. The first append creates the lane.
    pub fn lane(&self, name: &str) -> Bytes32 {
        self.client().lane(name)
    }
}
