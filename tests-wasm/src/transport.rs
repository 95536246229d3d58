//! The transports: the client's own loop against a provider, which whoever runs these suites starts.

use std::cell::RefCell;
use std::rc::Rc;

use js_sys::{Function, Promise, Reflect, Uint8Array};
use remuda_client::{Append, Connection, Engine, EngineConfig, Event, StalePolicy, SubscriptionSpec, VoidPolicy};
use remuda_position::outbox::{OutboxKey, OutboxState};
use remuda_position::suite::Database;
use remuda_position::{AdmissionBudget, Boundary, Store};
use remuda_session::{CreditTarget, Transport, TransportError};
use remuda_web::chain_nodes::ChainNodes;
use remuda_web::clock::{now_ms, random_bytes};
use remuda_web::dial::{Endpoint, PlainLoopback};
use remuda_web::driver::{channel, Addresses, Command, Driver, Holder};
use remuda_web::web_socket::{Socket, SocketEvent};
use remuda_wire::codec::Canonical;
use remuda_wire::context::SigningContext;
use remuda_wire::grant::StreamGrant;
use remuda_wire::{Bytes, Bytes32, Signature};
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::JsFuture;

use crate::harness::{until, Spy, Started};
use crate::store::Fresh;

/// Batches that are waited for before and after a cut.
const BATCHES: usize = 3;

/// Where the provider is, by a file beside the tests; who we are to it, and its grant for us.
const MEET: &str = "return (async () => {
    const provider = (await (await fetch(self.location.origin + '/provider')).text()).trim();
    const bytes = (hex) => Uint8Array.from(hex.match(/../g), (pair) => parseInt(pair, 16));
    const hex = (bytes) => [...new Uint8Array(bytes)].map((byte) => byte.toString(16).padStart(2, '0')).join('');
    const post = (path, body) => fetch(provider + path, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) });
    const { publicKey, privateKey } = await crypto.subtle.generateKey('Ed25519', false, ['sign', 'verify']);
    const info = await (await fetch(provider + '/demo/info')).json();
    const { grant } = await (await post('/demo/grant', { holderKey: hex(await crypto.subtle.exportKey('raw', publicKey)) })).json();
    return {
        provider, endpoint: info.endpoint, webSocket: info.webSocket,
        context: bytes(info.context), stream: bytes(info.streamId), lane: bytes(info.lanes[0].id), grant: bytes(grant),
        sign: (digest) => crypto.subtle.sign('Ed25519', privateKey, digest).then((signature) => new Uint8Array(signature)),
        cut: () => post('/demo/control/link', { cut: true }),
    };
})()";

/// The provider, as a page knows it.
struct Peer(JsValue);

impl Peer {
    async fn meet() -> Self {
        let promise = Function::new_no_args(MEET).call0(&JsValue::UNDEFINED).expect("a promise");
        Self(JsFuture::from(promise.unchecked_into::<Promise>()).await.expect("the provider of the suites answers"))
    }

    fn member<T: JsCast>(&self, name: &str) -> T {
        Reflect::get(&self.0, &name.into()).expect("an object").dyn_into().expect("a member of that class")
    }

    fn text(&self, name: &str) -> String {
        Reflect::get(&self.0, &name.into()).ok().and_then(|value| value.as_string()).expect("a text")
    }

    fn object<T: Canonical>(&self, name: &str) -> T {
        T::from_bytes(&self.member::<Uint8Array>(name).to_vec()).expect("canonical bytes")
    }
}

/// A key that no script can read.
struct Key(Function);

async fn promised(function: &Function, argument: &JsValue) -> Option<JsValue> {
    JsFuture::from(function.call1(&JsValue::UNDEFINED, argument).ok()?.unchecked_into::<Promise>()).await.ok()
}

impl Holder for Key {
    async fn sign(&self, digest: Bytes32) -> Option<Signature> {
        let signature = promised(&self.0, &Uint8Array::from(digest.0.as_slice())).await?;
        signature.unchecked_into::<Uint8Array>().to_vec().try_into().ok().map(Signature)
    }

    async fn renew_grant(&self) -> Option<StreamGrant> {
        None
    }
}

/// What was heard of an engine.
#[derive(Default)]
struct Heard {
    /// Over what it was connected, each time.
    sessions: Vec<Transport>,
    batches: usize,
    last_item: u64,
    durable: Vec<u64>,
    failures: Vec<String>,
    is_open: bool,
}

impl Heard {
    fn hear(&mut self, engine: &Engine, event: &Event) {
        let now_open = match engine.connection() {
            Connection::Open { transport } => Some(*transport),
            _ => None,
        };
        if let Some(transport) = now_open.filter(|_| !self.is_open) {
            self.sessions.push(transport);
        }
        self.is_open = now_open.is_some();
        match event {
            Event::Batch { last_item, .. } => {
                self.batches += 1;
                self.last_item = *last_item;
            }
            Event::Append(update) if matches!(update.state, OutboxState::Durable(_)) => {
                self.durable.push(update.number)
            }
            Event::Failure { failure, .. } => self.failures.push(failure.code.to_string()),
            _ => {}
        }
    }
}

/// Both ways over one transport, and on after a cut: what is verified is in the database, in order, once.
async fn talks(transport: Transport, endpoint: &str) {
    let peer = Peer::meet().await;
    let (context, stream_id): (SigningContext, Bytes32) = (peer.object("context"), peer.object("stream"));
    let fresh = Fresh::new("transport");
    let store = Rc::new(Database::open(&fresh).await);
    let fence = store.take_fence().await.expect("ownership can be taken");
    let nodes = ChainNodes::new(vec![peer.text("provider")], None).expect("one node agrees with itself");
    let addresses = Addresses::new(nodes, vec![peer.text(endpoint)], PlainLoopback::Allow).expect("on this machine");
    let (commands, inputs) = channel();
    let spec = SubscriptionSpec::FullStream;
    let key = spec.key(&context, &stream_id);
    commands.send(Command::Subscribe(spec));
    let driver = Driver::new(Rc::clone(&store), Rc::new(Key(peer.member("sign"))), addresses, commands.clone(), inputs);
    let heard = Rc::new(RefCell::new(Heard::default()));
    let (hearing, grant) = (Rc::clone(&heard), peer.object::<StreamGrant>("grant"));
    let outbox = OutboxKey::derive(&context, &stream_id);
    let socket = Rc::new(RefCell::new(JsValue::UNDEFINED));
    let latest = Rc::clone(&socket);
    let _spy = Spy::on_class("WebSocket", "send", move |send, this, arguments| {
        latest.replace(this.clone());
        send.apply(this, arguments)
    });
    let running = Started::new(async move {
        let configure = |transports| EngineConfig {
            context,
            stream_id,
            grant,
            fence,
            budget: AdmissionBudget::default(),
            credit: CreditTarget { records: 4_096, bytes: 8 << 20 },
            encrypted: false,
            renews_grant: false,
            void_appends: VoidPolicy::default(),
            stale_appends: StalePolicy::default(),
            confirms_appends: true,
            transports,
        };
        driver.run(configure, move |engine, event| hearing.borrow_mut().hear(engine, event)).await.is_ok()
    });

    for round in 1..=2 {
        let append = Append {
            lane_id: peer.object("lane"),
            client_message_id: Bytes32(random_bytes().expect("randomness")),
            client_created_at_ms: now_ms(),
            expires_at_ms: 0,
            payload: Bytes::new(vec![7; 10]).expect("short"),
        };
        let number = store.enqueue(outbox, &append.into_request(stream_id)).await.expect("room");
        commands.send(Command::Enqueued);
        let enough = heard.borrow().batches + BATCHES;
        let there = || heard.borrow().batches >= enough && heard.borrow().durable.contains(&number);
        assert!(until(there).await, "round {round}: {:?}", heard.borrow().failures);
        // A poll is a request of its own: nothing lasts that could be cut.
        if round == 1 && transport == Transport::WebSocket {
            promised(&peer.member("cut"), &JsValue::UNDEFINED).await.expect("the provider cuts its connections");
            // What was sent over a connection that died is of unknown outcome for long.
            assert!(until(|| heard.borrow().sessions.len() == 2).await, "another connection is made");
        }
    }
    if transport == Transport::WebSocket {
        let receive_text = Function::new_no_args("this.dispatchEvent(new MessageEvent('message', { data: 'text' }))");
        receive_text.call0(&socket.take()).expect("a socket");
        assert!(until(|| heard.borrow().sessions.len() == 3).await, "a text message ends the socket");
        assert!(heard.borrow().failures.iter().any(|code| code == "transport/message"));
    }
    commands.send(Command::Close);
    assert_eq!(running.end().await, Some(true));
    let Heard { sessions, last_item, .. } = heard.take();
    assert!(sessions.iter().all(|session| *session == transport), "{sessions:?}");
    let stored = store.load(key).await.expect("readable").expect("a position");
    let rows = store.rows_after(key, 0, usize::MAX).await.expect("rows are readable");
    // One more commit may have ended while it closed.
    assert!(Boundary::stored(key, stored).last_item() >= last_item, "what was told is durable");
    assert!(!rows.is_empty());
}

/// The canonical transport.
pub async fn a_stream_comes_over_a_web_socket() {
    talks(Transport::WebSocket, "webSocket").await;
}

/// The fallback.
pub async fn a_stream_comes_over_long_poll() {
    talks(Transport::LongPoll, "endpoint").await;
}

/// How a connection ends is told as its close code, also where there never was one.
pub async fn ends_of_web_sockets_are_told_apart() {
    let peer = Peer::meet().await;
    let ended = |uri: String, first: Option<Vec<u8>>| async move {
        let endpoint = Endpoint::admit(&uri, Transport::WebSocket, PlainLoopback::Allow).expect("on this machine");
        let events = Rc::new(RefCell::new(Vec::new()));
        let told = Rc::clone(&events);
        let socket = Socket::open(&endpoint, move |event| told.borrow_mut().push(event)).expect("it is tried");
        if let Some(bytes) = first {
            assert!(until(|| events.borrow().first() == Some(&SocketEvent::Opened)).await, "it opens");
            socket.send(&bytes);
        }
        let is_over = || matches!(events.borrow().last(), Some(SocketEvent::Ended(_)));
        assert!(until(is_over).await, "it ends: {:?}", events.borrow());
        let last = events.borrow_mut().pop();
        last
    };
    let closed = |code| Some(SocketEvent::Ended(TransportError::Closed { code }));
    assert_eq!(ended("ws://127.0.0.1:47/".to_owned(), None).await, closed(1006), "nobody listens");
    assert_eq!(ended(peer.text("webSocket"), Some(vec![0xff; 9])).await, closed(1002), "no frame of the protocol");
}

/// The cases, as tests of the file that calls it: the mode is per file.
#[macro_export]
macro_rules! transport_cases {
    () => {
        $crate::cases!(transport:
            a_stream_comes_over_a_web_socket,
            a_stream_comes_over_long_poll,
            ends_of_web_sockets_are_told_apart,
        );
    };
}
