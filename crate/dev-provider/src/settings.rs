//! What to serve, as the command line says it.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use remuda_broker::exchange::Options;
use remuda_provider::chain::standard_config;
use remuda_wire::chain::{DeliveryClass, StreamConfig};

use crate::lie::Lie;

/// A delivery class by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Class {
    /// Provisional answers, durable batches.
    Fast,
    /// Durable before it is answered; groups and leases.
    Standard,
}

impl Class {
    /// As a chain record has it.
    pub const fn delivery(self) -> DeliveryClass {
        match self {
            Self::Fast => DeliveryClass::Fast,
            Self::Standard => DeliveryClass::Standard,
        }
    }
}

impl Default for Settings {
    /// What the command line says when it says nothing, in memory or the working directory.
    fn default() -> Self {
        Self {
            data: PathBuf::new(),
            listen: ([127, 0, 0, 1], 8339).into(),
            writer: 0,
            lanes: 8,
            pages: None,
            lies: Vec::new(),
            lie_after: 3,
            poll_ms: 20_000,
            block_ms: 10_000,
            class: Class::Fast,
            encrypted: false,
            batch_ms: None,
            batch_records: 1024,
            retention_ms: None,
            retained_bytes: None,
            max_lanes: None,
            control: false,
            no_ranges: false,
            no_pipelining: false,
            blob_bytes: 256 << 20,
            session_ms: 3_600_000,
            slow_consumer_ms: 60_000,
            history_ms: Options::DEFAULT.history_ms,
            clock_ahead_ms: 0,
        }
    }
}

/// Arguments of `serve`.
#[derive(Clone, Debug, Args)]
pub struct Settings {
    /// Where the chain, the records and the keys are kept; created when missing.
    #[arg(long)]
    pub data: PathBuf,
    /// Address to listen on; port 0 takes any free one.
    #[arg(long, default_value = "127.0.0.1:8339")]
    pub listen: SocketAddr,
    /// Records per second that the built-in writer appends; 0 writes nothing.
    #[arg(long, default_value_t = 0)]
    pub writer: u32,
    /// Demo lanes beside the default lane.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..=4096))]
    pub lanes: u32,
    /// Directory of static pages to serve.
    #[arg(long)]
    pub pages: Option<PathBuf>,
    /// Tell this lie; may be given more than once.
    #[arg(long = "lie", value_enum)]
    pub lies: Vec<Lie>,
    /// Checkpoints that each holder is served honestly before the lies begin.
    #[arg(long, default_value_t = 3)]
    pub lie_after: u64,
    /// Longest time that a poll is held, in milliseconds.
    #[arg(long, default_value_t = 20_000)]
    pub poll_ms: u64,
    /// Time between finalized blocks, in milliseconds; 0 finalizes one block per start.
    #[arg(long, default_value_t = 10_000)]
    pub block_ms: u64,
    /// Delivery class of the stream, fixed when it is created.
    #[arg(long, value_enum, default_value_t = Class::Fast)]
    pub class: Class,
    /// Encrypted payloads and a key stream, fixed when the stream is created.
    #[arg(long)]
    pub encrypted: bool,
    /// `fast_batch_max_ms` of the stream, fixed when it is created. Every batch then waits so long.
    /// Without it the limit is 100, and a record on a quiet stream is committed at once.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub batch_ms: Option<u32>,
    /// `fast_batch_max_records` of the stream, fixed when it is created.
    #[arg(long, default_value_t = 1024, value_parser = clap::value_parser!(u32).range(1..=65536))]
    pub batch_records: u32,
    /// `retention_ms` of the stream, fixed when it is created; a class has its default.
    #[arg(long)]
    pub retention_ms: Option<u64>,
    /// `retained_bytes_limit` of the stream, fixed when it is created.
    #[arg(long)]
    pub retained_bytes: Option<u64>,
    /// `max_lanes` of the stream, fixed when it is created.
    #[arg(long)]
    pub max_lanes: Option<u32>,
    /// Faults and lies can be set at run time: `POST /demo/control/...`.
    #[arg(long)]
    pub control: bool,
    /// Serve no range reads, as a provider that implements only CIP-39.
    #[arg(long)]
    pub no_ranges: bool,
    /// Offer no pipelined appends and no retries on a fast stream, as a provider that implements only CIP-39.
    #[arg(long)]
    pub no_pipelining: bool,
    /// Bytes of blobs that the application's service keeps, all together.
    #[arg(long, default_value_t = 256 << 20)]
    pub blob_bytes: u64,
    /// Longest life of a session, in milliseconds.
    #[arg(long, default_value_t = 3_600_000)]
    pub session_ms: u64,
    /// A WebSocket whose peer takes nothing for so long is cut off, in milliseconds.
    #[arg(long, default_value_t = 60_000)]
    pub slow_consumer_ms: u64,
    /// How long replaced snapshots and the records between them are kept, in milliseconds.
    #[arg(long, default_value_t = Options::DEFAULT.history_ms)]
    pub history_ms: u64,
    /// How far its clock is ahead of this machine's, in milliseconds: to its clients, their clocks are off.
    #[arg(long, default_value_t = 0, allow_negative_numbers = true)]
    pub clock_ahead_ms: i64,
}

impl Settings {
    /// The timeouts of each stream.
    pub const fn options(&self) -> Options {
        Options {
            poll: std::time::Duration::from_millis(self.poll_ms),
            session_ms: self.session_ms,
            slow_consumer: std::time::Duration::from_millis(self.slow_consumer_ms),
            history_ms: self.history_ms,
            pipelining: !self.no_pipelining,
            holds_batches: self.batch_ms.is_some(),
        }
    }

    /// The configuration of a new demo stream. The largest message of a fast one fills a batch to exactly the limit of §4.2.
    pub fn config(&self) -> StreamConfig {
        let config = match self.class {
            Class::Standard => standard_config(),
            Class::Fast => StreamConfig {
                retention_ms: 3_600_000,
                max_message_bytes: (268_435_456 / self.batch_records.max(1)).min(262_144),
                idempotency_horizon_ms: 0,
                default_visibility_ms: 0,
                max_visibility_ms: 0,
                default_max_attempts: 1,
                fast_batch_max_ms: self.batch_ms.unwrap_or(100),
                fast_batch_max_records: self.batch_records,
                ..standard_config()
            },
        };
        StreamConfig {
            retention_ms: self.retention_ms.unwrap_or(config.retention_ms),
            retained_bytes_limit: self.retained_bytes.unwrap_or(config.retained_bytes_limit),
            max_lanes: self.max_lanes.unwrap_or(config.max_lanes),
            ..config
        }
    }
}
