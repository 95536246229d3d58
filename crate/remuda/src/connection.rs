//! A connection to one stream: subscriptions as streams, and appends as futures.

mod append;
mod events;
pub(crate) mod lead;
#[cfg(feature = "access")]
pub(crate) mod link;
mod news;
mod progress;
pub(crate) mod reader;
mod snapshot;
mod subscribe;
mod ticket;

use std::cell::RefCell;
use std::rc::Rc;

use remuda_position::StoreError;
use remuda_wire::chain::DeliveryClass;
use remuda_wire::Bytes32;

pub use self::events::{Connection, Event, Status};
use self::news::Reporter;
use self::progress::Progress;
pub use self::ticket::Ticket;
#[cfg(feature = "access")]
use crate::{access::Member, authors::Authors, Storage};
use crate::{Client, Config, Failure, Notice};

struct Shared {
    client: Rc<Client>,
    class: DeliveryClass,
    progress: Rc<RefCell<Progress>>,
    #[cfg(feature = "access")]
    member: std::cell::OnceCell<Rc<Member>>,
    #[cfg(feature = "access")]
    storage: Storage,
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.client.close();
    }
}

/// A connection to one stream. It closes when its last clone, subscription and ticket are dropped.
///
/// With durable storage, a second tab of the same user takes over, and the first ends with `store/fenced`.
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

    /// Opens the store for reads and appends. Nothing is sent or fetched before [`Self::join`].
    pub(crate) async fn open_stored(config: Config, class: DeliveryClass) -> Result<Self, Failure> {
        let progress = Rc::<RefCell<Progress>>::default();
        let (observed, reporter) = (Rc::clone(&progress), RefCell::new(Reporter::default()));
        let observe = move |_: &Client, notice: Notice<'_>| {
            // A missing data key shows in `Record::payload` and in the result of `append`.
            let Notice::Stream(engine, event) = notice else { return };
            let mut progress = observed.borrow_mut();
            match (event, engine.halted_by()) {
                // The connection to the database is dead, so no ticket could ever settle.
                (remuda_client::Event::Failure { failure, .. }, _) if failure.code == StoreError::Evicted.code() => {
                    progress.end(failure.clone());
                }
                (_, halted_by) => {
                    reporter.borrow_mut().observe(engine, event).into_iter().for_each(|news| progress.apply(news));
                    halted_by.into_iter().for_each(|failure| progress.end(failure.clone()));
                }
            }
        };
        #[cfg(feature = "access")]
        let storage = config.storage.clone();
        let client = Client::open(config, observe).await?;
        client.restore_keys().await?;
        Ok(Self(Rc::new(Shared {
            client,
            class,
            progress,
            #[cfg(feature = "access")]
            member: std::cell::OnceCell::new(),
            #[cfg(feature = "access")]
            storage,
        })))
    }

    /// Signs every later append, and checks every record that is read.
    #[cfg(feature = "access")]
    pub(crate) fn admit(&self, member: Rc<Member>) {
        self.0.member.get_or_init(|| member);
    }

    #[cfg(feature = "access")]
    fn authors(&self) -> Option<&Authors> {
        self.0.member.get()?.authors.as_ref()
    }

    #[cfg(feature = "access")]
    pub(crate) fn storage(&self) -> &Storage {
        &self.0.storage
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
    pub fn client(&self) -> &Rc<Client> {
        &self.0.client
    }

    /// The id of the lane with this name. The first append creates the lane.
    pub fn lane(&self, name: &str) -> Bytes32 {
        self.client().lane(name)
    }
}
