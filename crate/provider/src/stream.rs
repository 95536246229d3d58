//! One open stream, and the interface through which routes serve it.

use std::sync::Arc;

use anyhow::Result;
use futures_util::future::BoxFuture;
use remuda_broker::chain::Chain;
use remuda_broker::documents::Denied;
use remuda_broker::exchange::{Connection, Ended, Exchange};
use remuda_broker::grant::AdmittedGrant;
use remuda_broker::range;
use remuda_wire::chain::BrokerState;
use remuda_wire::frame::ClientFrame;
use remuda_wire::grant::StreamGrant;
use remuda_wire::range::{RangePage, RangeQuery};
use remuda_wire::Bytes32;

use crate::chain::LocalChain;
use crate::identity::Identity;

/// Encoded server frames, in order.
pub type Frames = Vec<Vec<u8>>;

/// What the routes of a stream call. Every method fails when the store does.
pub trait Endpoint: Send + Sync {
    /// The stream's broker.
    fn exchange(&self) -> &Arc<Exchange>;

    /// A chain read. See [`LocalChain::broker_state`].
    fn broker_state(&self, stream_id: &Bytes32, block: Option<&Bytes32>) -> Result<Option<BrokerState>>;

    /// Answers a long-poll request with the bytes of a frame batch.
    fn answer(&self, frames: Vec<ClientFrame>) -> BoxFuture<'_, Result<Vec<u8>>>;

    /// Starts a persistent connection.
    fn connect(&self) -> Box<dyn Link + '_>;

    /// A page of a range read, or `None` if the endpoint serves none. It blocks on the store.
    fn range(&self, grant: &StreamGrant, query: &RangeQuery, may_skip: bool) -> Result<Option<RangePage>, Denied> {
        range::read(self.exchange(), grant, query, may_skip).map(Some)
    }
}

/// A persistent connection without its socket. See [`Connection`].
pub trait Link: Send {
    /// Takes messages that arrived together.
    fn take<'a>(&'a mut self, messages: &'a [Vec<u8>]) -> BoxFuture<'a, Result<Result<Frames, Ended>>>;

    /// Waits for frames to push. None mean that the connection is over. Cancelling the wait loses nothing.
    fn ready(&mut self) -> BoxFuture<'_, Result<Frames>>;

    /// The grant that the peer has proved. See [`Connection::caller`].
    fn caller(&self) -> Option<&AdmittedGrant>;
}

/// Opens a stream's broker on a view of its chain.
pub type OpenBroker<'a> = Box<dyn FnOnce(Arc<dyn Chain>) -> Result<Arc<Exchange>> + 'a>;

/// Stands between each stream of a registry and its routes. The production provider has none.
pub trait Decorator: Send + Sync {
    /// Opens the stream's broker, and returns the endpoint that its routes call.
    ///
    /// # Errors
    /// Those of `open`.
    fn open(&self, identity: &Arc<Identity>, chain: Arc<LocalChain>, open: OpenBroker<'_>)
        -> Result<Arc<dyn Endpoint>>;
}

/// A broker with its chain.
#[derive(Debug)]
pub struct Stream {
    /// The broker.
    pub exchange: Arc<Exchange>,
    /// The chain.
    pub chain: Arc<LocalChain>,
}

impl Endpoint for Stream {
    fn exchange(&self) -> &Arc<Exchange> {
        &self.exchange
    }

    fn broker_state(&self, stream_id: &Bytes32, block: Option<&Bytes32>) -> Result<Option<BrokerState>> {
        self.chain.broker_state(stream_id, block)
    }

    fn answer(&self, frames: Vec<ClientFrame>) -> BoxFuture<'_, Result<Vec<u8>>> {
        Box::pin(self.exchange.answer(frames))
    }

    fn connect(&self) -> Box<dyn Link + '_> {
        Box::new(Connection::new(&self.exchange))
    }
}

impl Link for Connection<'_> {
    fn take<'a>(&'a mut self, messages: &'a [Vec<u8>]) -> BoxFuture<'a, Result<Result<Frames, Ended>>> {
        Box::pin(Connection::take(self, messages))
    }

    fn ready(&mut self) -> BoxFuture<'_, Result<Frames>> {
        Box::pin(Connection::ready(self))
    }

    fn caller(&self) -> Option<&AdmittedGrant> {
        Connection::caller(self)
    }
}
