//! The flags of the topics service.

use clap::{value_parser, Args};

/// The flags of the topics service.
#[derive(Clone, Debug, Args)]
pub struct TopicsSettings {
    /// Serve gRPC-Web topics, the backend of MLS groups. Set REMUDA_TOPICS_SECRET to the key that signs their tokens.
    #[arg(long)]
    pub(crate) topics: bool,
    #[command(flatten)]
    pub(crate) limits: TopicLimits,
}

/// Retention and limits.
#[derive(Clone, Debug, Args)]
pub struct TopicLimits {
    /// How long messages and welcomes are kept, in milliseconds.
    #[arg(long = "topics-retention-ms", id = "topics_retention_ms", value_name = "MS", requires = "topics")]
    #[arg(default_value_t = Self::DEFAULT.retention_ms, value_parser = value_parser!(u64).range(1_000..))]
    pub retention_ms: u64,
    /// How long commits, key packages and identity updates are kept, in milliseconds. By default they never expire.
    #[arg(long = "topics-key-retention-ms", id = "topics_key_retention_ms", value_name = "MS", requires = "topics")]
    #[arg(value_parser = value_parser!(u64).range(1_000..))]
    pub key_retention_ms: Option<u64>,
    /// The limit on the stored bytes of all topics. No user may hold more than stays free.
    #[arg(long = "topics-max-bytes", id = "topics_max_bytes", value_name = "BYTES", requires = "topics")]
    #[arg(default_value_t = Self::DEFAULT.max_bytes, value_parser = value_parser!(u64).range(1..))]
    pub max_bytes: u64,
    /// The limit on one user's calls per second, averaged over 30 seconds.
    #[arg(long = "topics-requests-per-second", id = "topics_requests", value_name = "COUNT", requires = "topics")]
    #[arg(default_value_t = Self::DEFAULT.requests_per_second, value_parser = value_parser!(u64).range(1..))]
    pub requests_per_second: u64,
    /// The limit on the bytes that one user publishes per second, averaged over 30 seconds.
    #[arg(long = "topics-bytes-per-second", id = "topics_bytes", value_name = "BYTES", requires = "topics")]
    #[arg(default_value_t = Self::DEFAULT.bytes_per_second, value_parser = value_parser!(u64).range(1..))]
    pub bytes_per_second: u64,
    /// The limit on one user's open subscriptions. A client needs two while it changes its topics.
    #[arg(long = "topics-subscriptions", id = "topics_subscriptions", value_name = "COUNT", requires = "topics")]
    #[arg(default_value_t = Self::DEFAULT.subscriptions, value_parser = value_parser!(u64).range(2..))]
    pub subscriptions: u64,
}

impl TopicLimits {
    /// The limits without any flag.
    pub const DEFAULT: Self = Self {
        retention_ms: 90 * 86_400_000,
        key_retention_ms: None,
        max_bytes: 4 << 30,
        requests_per_second: 200,
        bytes_per_second: 256 << 10,
        subscriptions: 32,
    };
}

/// The configuration of the service. Nodes with the same secrets accept the same tokens.
#[derive(Clone)]
pub struct Options {
    /// The keys that may sign a token.
    pub secrets: Vec<String>,
    /// Retention and limits.
    pub limits: TopicLimits,
}
