//! The surroundings of a reader. The crate's tabs and the package's worker each provide them.

use std::future::Future;

use remuda_position::{PositionKey, StoredItem};
use remuda_wire::range::StreamPoint;

use crate::messages::Lineage;
use crate::{Client, Failure, Start};

/// The client's connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Link {
    /// It has a session.
    Open,
    /// An attempt is under way.
    Connecting,
    /// The last attempt has failed.
    Offline,
}

/// Whether a subscription has stored the records that the provider had when it opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// Not yet.
    Behind,
    /// It has.
    CaughtUp,
    /// A provider without range reads cannot tell.
    Untold,
}

/// The state of a subscription in the leading tab.
#[derive(Clone, Debug)]
pub struct State {
    /// The connection.
    pub link: Link,
    /// How far it is stored.
    pub progress: Progress,
    /// The failure that has ended it, or its client.
    pub failure: Option<Failure>,
    /// Differs once the database has been opened anew, and may therefore be another. It is never zero.
    pub life: u32,
}

/// One subscription, in any tab. Its requests go through the leading tab.
#[allow(async_fn_in_trait, reason = "a browser's futures are never `Send`")]
#[allow(clippy::missing_errors_doc, reason = "each request fails as the call of the same name in `Client` does")]
pub trait Source {
    /// This tab's client.
    fn client(&self) -> &Client;

    /// The key of its position.
    fn key(&self) -> PositionKey;

    /// Whether the stream is of the fast class.
    fn is_fast(&self) -> bool;

    /// Where it starts without a stored position.
    fn start(&self) -> Start;

    /// The stream and its predecessors.
    fn lineage(&self) -> &Lineage;

    /// Its state now.
    fn state(&self) -> State;

    /// Resolves once it has other items or another state than at this call. `follows_position` adds any move of it.
    fn changed(&self, follows_position: bool) -> impl Future<Output = ()> + Unpin + 'static;

    /// Waits until this tab knows the removals that the leader knew when it stored the items.
    async fn until_current(&self) {}

    /// Waits for a missing data key that is on its way. `is_patient` also waits for one that a rotation may have made.
    /// Returns whether a second read may succeed.
    async fn await_key(&self, generation: u64, is_patient: bool) -> Result<bool, Failure>;

    /// Stores about `count` records before its start, or at the end of a hole. False if the provider has none.
    async fn load_earlier(&self, hole: Option<u64>, count: u32) -> Result<bool, Failure>;

    /// Verifies records of its lanes, and does not store them.
    async fn read_stretch(
        &self,
        start: StreamPoint,
        last: StreamPoint,
        count: u32,
    ) -> Result<Option<Vec<StoredItem>>, Failure>;

    /// The point after its lane's last record, by the provider's word.
    async fn lane_end(&self) -> Result<StreamPoint, Failure>;

    /// Tells the application of a failure that ends nothing.
    fn report(&self, failure: Failure);
}
