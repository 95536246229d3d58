//! Sources beside the streams of a provider: Watchtower feeds and BPS broadcasts, each with its own verification, their
//! items and cursors in the same database.
//!
//! ```text
//! endpoint ── POST ──▶ watchtower::Feed ──▶ Ledger ──▶ IndexedDB
//! broker ── WebSocket ──▶ bps::Subscriber ──▶ Ledger ──▶ IndexedDB
//! application ──▶ Ledger (index) ──▶ bps::Publisher ── WebSocket ──▶ broker
//! ```
//! Each driver is one loop: one input, then every output, until the machine says when to wake. What it stores, it waits for.

pub mod failure;
mod line;
pub mod publisher;
pub mod subscriber;
pub mod token;
pub mod watchtower;

use std::pin::pin;

use futures_channel::mpsc::{unbounded, UnboundedReceiver, UnboundedSender};
use futures_util::future::{pending, select, Either};
use futures_util::StreamExt;
use remuda_topics::feed::SourceKey;
use remuda_wire::preimage::keccak256;

use crate::clock::{jitter as random, sleep_until};
use crate::network::online_events;

/// Names a source by all that decides which items it has.
pub fn source_key(name: &[u8]) -> SourceKey {
    SourceKey(keccak256(&[b"remuda-source:".as_slice(), name].concat()))
}

/// The inputs of a driver, and the way to give it more, also before it runs.
struct Inputs<T> {
    sender: UnboundedSender<T>,
    receiver: UnboundedReceiver<T>,
    /// Present once the driver runs.
    online: Option<UnboundedReceiver<()>>,
}

/// Why a driver wakes.
enum Wake<T> {
    Input(T),
    /// The time that its machine asked for has come.
    Time,
    /// The network is back.
    Online,
}

impl<T> Inputs<T> {
    fn new() -> Self {
        let (sender, receiver) = unbounded();
        Self { sender, receiver, online: None }
    }

    async fn next(&mut self, wake_at_ms: Option<u64>) -> Wake<T> {
        let online = self.online.get_or_insert_with(online_events);
        let timer = pin!(wake_at_ms.map_or(Either::Left(pending()), |at_ms| Either::Right(sleep_until(at_ms))));
        match select(self.receiver.next(), select(online.next(), timer)).await {
            Either::Left((input, _)) => input.map_or(Wake::Time, Wake::Input),
            Either::Right((Either::Left(_), _)) => Wake::Online,
            Either::Right((Either::Right(_), _)) => Wake::Time,
        }
    }
}

/// Queues an input. Nothing happens once the driver has ended.
fn send<T>(sender: &UnboundedSender<T>, input: T) {
    // A closed receiver means that the driver has ended: there is nobody to tell.
    drop(sender.unbounded_send(input));
}
