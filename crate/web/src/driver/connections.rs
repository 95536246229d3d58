//! Opening requests and sockets to the provider, and moving to its next endpoint when one fails.

use std::cell::Cell;
use std::rc::Rc;

use futures_util::future::{AbortHandle, Abortable};
use remuda_client::Engine;
use remuda_position::history::HistoryStore;
use remuda_position::Store;
use remuda_session::{PostId, Slot, SocketId, Transport, TransportError};
use remuda_wire::chain::EndpointTransport;

use super::{Driver, Holder, Input};
use crate::dial::Endpoint;
use crate::fetch::{self, ExchangeLimits, HttpFault};
use crate::poll_slots;
use crate::web_socket::{Socket, SocketEvent};

/// 16 MiB (`RESOLUTIONS.md` §9). The timeout is longer than the engine's, so that the engine decides.
const POST_LIMITS: ExchangeLimits = ExchangeLimits { max_body_bytes: 16 * 1024 * 1024, timeout_ms: 120_000 };
/// How long an endpoint may ignore a handshake while others remain to be tried.
const FAILOVER_MS: u64 = 15_000;

/// How many endpoints of one transport have failed. It selects the next one.
#[derive(Clone, Default)]
pub(super) struct Failovers(Rc<Cell<usize>>);

impl Failovers {
    /// The current endpoint, and a function that reports its failure. Concurrent failures count once.
    fn select(&self, endpoints: &[Endpoint]) -> Option<(Endpoint, impl Fn() + 'static)> {
        let (count, turn) = (Rc::clone(&self.0), self.0.get());
        let endpoint = endpoints.get(turn.checked_rem(endpoints.len())?)?.clone();
        Some((endpoint, move || count.set(count.get().max(turn + 1))))
    }
}

impl<S: Store + HistoryStore + 'static, H: Holder + 'static> Driver<S, H> {
    pub(super) fn post(&self, engine: &Engine, slot: Slot, post: PostId, body: Vec<u8>) {
        let endpoints = self.endpoints(engine, Transport::LongPoll);
        let inputs = self.commands.clone();
        let Some((endpoint, fail_over)) = self.poll_failovers.select(&endpoints) else {
            let answer = Err(HttpFault::Other("the provider has no endpoint that may be dialled".into()));
            inputs.input(Input::Body { slot, post, answer });
            return;
        };
        let is_held = slot == Slot::Poll && engine.is_polling();
        let is_handshake = slot == Slot::Poll && !is_held;
        let limits = if is_handshake && endpoints.len() > 1 {
            ExchangeLimits { timeout_ms: FAILOVER_MS, ..POST_LIMITS }
        } else {
            POST_LIMITS
        };
        let exchange = async move {
            // A response that has started ends by itself. Aborting it could starve a slow link.
            let has_started = Rc::new(Cell::new(false));
            let (stolen, started) = (inputs.clone(), Rc::clone(&has_started));
            let on_stolen = Rc::new(move || {
                if !started.get() {
                    stolen.input(Input::PollSlotStolen);
                }
            });
            let _slot = if is_held { poll_slots::acquire(&endpoint, on_stolen).await } else { None };
            let on_progress = || {
                has_started.set(true);
                inputs.input(Input::Progress { slot, post });
            };
            fetch::post(&endpoint, &body, limits, &on_progress)
                .await
                .and_then(fetch::binary)
                .inspect_err(|_| fail_over())
        };
        let (handle, registration) = AbortHandle::new_pair();
        self.exchanges.borrow_mut().insert((slot, post), handle);
        self.beside(async move {
            // Dropping the exchange aborts its fetch.
            let answer = Abortable::new(exchange, registration).await;
            Input::Body { slot, post, answer: answer.unwrap_or(Err(HttpFault::Aborted)) }
        });
    }

    pub(super) fn connect(&mut self, engine: &Engine, socket: SocketId) {
        let inputs = self.commands.clone();
        let selected = self.socket_failovers.select(&self.endpoints(engine, Transport::WebSocket));
        let opened = selected.ok_or(TransportError::Other).and_then(|(endpoint, fail_over)| {
            // The endpoint counts as failed until it sends a frame.
            let (count, turn) = (Rc::clone(&self.socket_failovers.0), self.socket_failovers.0.get());
            fail_over();
            Socket::open(&endpoint, move |event| {
                if matches!(event, SocketEvent::Message(_)) {
                    count.set(turn);
                }
                inputs.input(Input::Socket { socket, event });
            })
        });
        match opened {
            Ok(open) => drop(self.sockets.insert(socket, open)),
            Err(error) => self.commands.input(Input::Socket { socket, event: SocketEvent::Ended(error) }),
        }
    }

    /// The caller's endpoints, or else those that the stream's own provider registered.
    fn endpoints(&self, engine: &Engine, transport: Transport) -> Vec<Endpoint> {
        let admit = |uri: &str| Endpoint::admit(uri, transport, self.addresses.plain).ok();
        if !self.addresses.endpoints.is_empty() {
            return self.addresses.endpoints.iter().filter_map(|uri| admit(uri)).collect();
        }
        let registered_for = match transport {
            Transport::LongPoll => EndpointTransport::Https,
            Transport::WebSocket => EndpointTransport::WebSocketTls,
        };
        let registered = engine.endpoints().iter().filter(|endpoint| endpoint.transport == registered_for);
        registered.filter_map(|endpoint| admit(&endpoint.uri)).collect()
    }
}
