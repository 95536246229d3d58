//! A typed async CBQS client for Rust applications in the browser, such as Leptos or Yew pages.
//!
//! [`Remuda`] connects, subscribes and appends. `examples/rust-page` is a complete program.
//! [`Client`] is the layer below it, with every command and event. The npm package's exports call [`Client`] too.

#[cfg(feature = "access")]
#[doc(hidden)]
pub mod access;
#[cfg(not(feature = "access"))]
#[doc(hidden)]
pub mod access {
    pub mod rules;
}
pub mod audit;
#[doc(hidden)]
pub mod authors;
mod client;
mod config;
mod connection;
mod earlier;
mod erasure;
mod group_commit;
#[doc(hidden)]
pub mod inbox;
mod item;
#[doc(hidden)]
pub mod lists;
mod members;
#[doc(hidden)]
pub mod membership;
pub mod messages;
mod names;
mod original;
pub mod parts;
mod publication;
#[doc(hidden)]
pub mod reader;
mod reading;
mod session_gate;
mod store_request;
mod stretch;
#[doc(hidden)]
pub mod succession;
mod tabs;
#[cfg(feature = "topics")]
pub mod topics;
mod turns;

#[cfg(feature = "access")]
pub use access::{connect, sign_out, Access, DATABASE};
pub use client::{Client, Notice, Outcome};
pub use config::{Config, Credentials, KeyStream, Signer, Storage};
pub use connection::{Connection, Event, Receipt, Remuda, Status, Ticket};
pub use item::{Erased, Item, Record};
#[doc(hidden)]
pub use names::{digest_of_name, parse_id};
pub use publication::{KeyBatch, KeyTail};
#[doc(hidden)]
pub use reading::ReadItem;
#[doc(hidden)]
pub use reading::{Before, Lack, Preceding};
pub use remuda_client::{
    ErrorKind, Failure, FetchedSnapshot, Keyring, OwnerFacts, SnapshotGeneration, StalePolicy, Start, SubscriptionSpec,
    VoidPolicy,
};
pub use remuda_position::ItemAssurance;
pub use remuda_verify::authors::{AuthorVerifier, Authorship};
pub use remuda_web::chain_nodes::ChainNodes;
pub use remuda_web::dial::{PlainLoopback, Transport};
pub use remuda_web::driver::{Addresses, Command};
pub use remuda_web::Callback;
pub use remuda_wire::{self as wire, Remedy};
#[doc(hidden)]
pub use store_request::store_failure;

/// An item, and who wrote it if it is a readable record of a stream with authors.
pub type Authored = (Item, Option<Authorship>);

fn random<const N: usize>() -> Result<[u8; N], Failure> {
    remuda_web::clock::random_bytes().map_err(|error| remuda_web::driver::StartError::NoRandomness(error).into())
}

fn too_large() -> Failure {
    Failure::argument("The payload, counted with any signature, exceeds 1 MiB. Split it.")
}

fn closed() -> Failure {
    Failure::new("client/closed", wire::Remedy::FixRequest, "The client is closed. Connect again.")
}
