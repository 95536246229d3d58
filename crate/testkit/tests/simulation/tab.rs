//! One tab: an engine, its device's clock, and what it has told.

use std::collections::{BTreeMap, HashMap, VecDeque};

use remuda_broker::exchange::decode_body;
use remuda_client::{CommandOutcome, Engine, Event, SubscriptionSpec};
use remuda_session::{PostId, Slot, SocketId};
use remuda_wire::frame::ClientMessage;
use remuda_wire::request::{OpenSubscriptionRequest, RequestBody};

use super::sockets::Socket;
use super::world::Input;

/// Which of the two streams an engine is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stream {
    /// The main stream.
    Main,
    /// Its key stream, followed in the same process.
    Keys,
}

/// One tab.
pub struct Client {
    pub engine: Engine,
    pub(crate) stream: Stream,
    pub events: Vec<(u64, Event)>,
    /// How each command was settled.
    pub settled: BTreeMap<u64, Vec<CommandOutcome>>,
    pub(crate) specs: Vec<SubscriptionSpec>,
    pub(crate) life: u64,
    pub(crate) exchanges: HashMap<(Slot, PostId), tokio::task::AbortHandle>,
    pub(crate) sockets: HashMap<SocketId, Socket>,
    /// What arrives waits to be read until this time.
    pub frozen_until_ms: u64,
    /// How far its clock is ahead of the provider's. What is set back the driver does not let the engine see.
    pub ahead_ms: i64,
    pub(crate) lying: VecDeque<Input>,
    pub(crate) last_wake_ms: u64,
    pub(crate) idle_wakes: u32,
    /// Outstanding commits, of which an honest engine has one.
    pub(crate) commits: u32,
    /// Outstanding writes of the outbox, of which it has one beside.
    pub(crate) settlements: u32,
    /// Frames that it sent.
    pub posts: u64,
    /// The subscriptions that it asked for, in order.
    pub asked: Vec<OpenSubscriptionRequest>,
    /// Bytes of the bodies that it was given.
    pub received: usize,
    /// Bytes of range reads.
    pub page_bytes: usize,
}

impl Client {
    /// Its time at that of the world.
    pub fn device_ms(&self, world_ms: u64) -> u64 {
        world_ms.saturating_add_signed(self.ahead_ms)
    }

    /// What it takes the provider's time to be.
    pub fn provider_ms(&self, world_ms: u64) -> u64 {
        self.engine.clock().provider_ms(self.device_ms(world_ms))
    }

    /// When its engine asks to be woken, by the world's clock.
    pub fn engine_wakes_at(&self) -> Option<u64> {
        self.engine.wake_at().map(|at_ms| at_ms.saturating_add_signed(-self.ahead_ms))
    }

    pub(crate) fn count_sent(&mut self, body: &[u8]) {
        self.posts += 1;
        for frame in decode_body(body).expect("we send canonical frames") {
            let ClientMessage::Request(request) = frame.0 else { continue };
            if let RequestBody::OpenSubscription(open) = request.body {
                self.asked.push(open);
            }
        }
    }
}
