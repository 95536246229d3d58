//! `remuda-dev-provider`: a chain, a CBQS broker and a page server in one process, for demos and tests.
//!
//! | module | what |
//! |---|---|
//! | [`settings`], [`site`], `server` | what to run, everything but the listener, and running it until a signal |
//! | [`chain`], [`keys`] | a deterministic dev chain: views, records, what may happen to them, a node that fails (§4) |
//! | [`store`], [`batch`], [`epoch`], [`broker`], [`floor`] | durable fast batches, checkpoints, epochs and retention (§12, §15) |
//! | [`log`], [`groups`], [`key_stream`] | standard records in their receipt chains, consumer groups, key batches (§9, §11, §14) |
//! | [`lanes`], [`lane_book`] | the demo lanes; every lane, and the event that tells of each change (§8) |
//! | [`grant`], [`session`], [`exchange`], [`refusal`] | grants, proofs of possession, requests over either transport, every code of §17 (§7, §13) |
//! | [`subscription`], [`deliver`], [`outbox`], [`signal`] | what a subscription is owed, in which order, under which credit (§12.2.1) |
//! | [`lie`], [`fault`], [`control`] | every falsehood by name with the verdict that must catch it; what goes wrong; both at run time |
//! | [`http`], `websocket`, [`demo`], `pages`, [`writer`] | the routes, demo grants, static files, and a writer that fills the lanes |
//! | [`snapshots`] | the snapshot store: the newest snapshot of each lane, and the batches after it (§15) |
//! | [`registry`], `host`, [`access`] | streams created by instructions (§5); the self-hosted mode; the demo's access endpoint |
//! | [`application`] | an application's service beside the provider: members, values, blobs (§16.2) |
//! | `watchtower`, `bps`, `backend` | a Watchtower feed, a BPS broker and the backend of the streaming document, honest and lying |
//!
//! Whatever needs no socket also runs in a browser (`crate/wasm/testing`), in memory and from its clock.
//!
//! It shares no machine with the client: only `wire`, `verify` and the messages of `streaming`, so one misunderstanding cannot pass on both sides.

pub mod access;
pub mod application;
#[cfg(not(target_arch = "wasm32"))]
pub mod backend;
pub mod batch;
#[cfg(not(target_arch = "wasm32"))]
pub mod bps;
pub mod broker;
pub mod chain;
pub mod control;
pub mod deliver;
pub mod demo;
pub mod epoch;
pub mod exchange;
pub mod fault;
pub mod floor;
pub mod grant;
pub mod groups;
#[cfg(not(target_arch = "wasm32"))]
pub mod host;
pub mod http;
pub mod key_stream;
pub mod keys;
pub mod lane_book;
pub mod lanes;
pub mod lie;
pub mod log;
pub mod outbox;
#[cfg(not(target_arch = "wasm32"))]
pub mod pages;
pub mod refusal;
pub mod registry;
#[cfg(not(target_arch = "wasm32"))]
pub mod server;
pub mod session;
pub mod settings;
pub mod signal;
pub mod site;
pub mod snapshots;
pub mod store;
pub mod subscription;
pub mod time;
#[cfg(not(target_arch = "wasm32"))]
pub mod watchtower;
#[cfg(not(target_arch = "wasm32"))]
pub mod websocket;
pub mod writer;
