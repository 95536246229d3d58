//! Topics of an `xmtp.backend.v1` backend, such as `remuda host --topics`, over gRPC-Web static subscriptions.
//!
//! A topic is a log of envelopes. The application's [`Processor`] turns them into state and messages.
//! Each topic has three durable [`Positions`], so a page resumes after a reload.
//! A backend signs nothing, so only the processor can authenticate an envelope.
//!
//! ```no_run
//! use futures_util::TryStreamExt;
//! use remuda::topics::{Options, Plaintext, Scope, Topic, TopicKind, Topics};
//!
//! # async fn chat(show: impl Fn(&[u8])) -> Result<(), remuda::Failure> {
//! let topics = Topics::open(Options::new("https://backend.example", "alice"), Plaintext).await?;
//! let group = Topic::new(TopicKind::Group, b"sixteen byte id!")?;
//! topics.join(group, Vec::new()).await?;
//! topics.send(group, b"hello").await?;
//!
//! let mut messages = topics.messages(Scope::AllGroups);
//! while let Some(delivery) = messages.try_next().await? {
//!     show(&delivery.message.content);
//! }
//! # Ok(())
//! # }
//! ```

mod client;
mod consumer;
mod events;
mod groups;
mod grpc;
mod history;
mod open;
mod plaintext;
mod progress;
mod queries;
mod sends;
mod store;
mod token;
mod writes;

pub use client::Topics;
pub use events::Event;
pub use open::Options;
pub use plaintext::Plaintext;
pub use progress::{Positions, SyncError};
pub use remuda_position::retention::{Retention, Usage};
pub use remuda_streaming::{Bytes, OrderedPrefix, SequenceId, Topic, TopicKind};
pub use remuda_topics::engine::{CatchUp, ConnectionState, Processing, Summary, TopicStatus};
pub use remuda_topics::position::consumer::{Delivery, DeliveryCursor, Scope};
pub use remuda_topics::position::dependency::Dependency;
pub use remuda_topics::position::message::{Message, MessageKind, NewMessage};
pub use remuda_topics::position::obligation::Obligation;
pub use remuda_topics::position::outbox::{Stage, Unsent};
pub use remuda_topics::position::place::{Delivered, DeliveryNumber, Processed, Received};
pub use remuda_topics::position::processor::{
    Applied, Attempt, Block, IdentityReference, Join, JoinAnchor, Outcome, Preparation, PrepareRefused, Prepared,
    Processor, RejectionReason,
};
pub use remuda_topics::receiver::{Cause, Unfinished};
pub use remuda_web::topics::TopicsStatus;

/// For the npm package, which elects one tab to connect and reads across a worker's boundary.
/// It also calls the hidden methods of [`Topics`].
#[doc(hidden)]
pub mod binding {
    pub use super::client::Parts;
    pub use super::events::failure_of;
    pub use super::grpc::{GrpcBackend, TokenSource};
}

/// The device's clock, in milliseconds since 1970. Other tabs and devices share deadlines, so these follow its corrections.
fn date_now_ms() -> u64 {
    remuda_web::clock::date_ms(remuda_web::clock::now_ms())
}
