//! The flags of the feeds service.

use clap::{value_parser, Args};

/// The flags of the feeds service.
#[derive(Clone, Debug, Args)]
pub struct FeedsSettings {
    /// Serve open Watchtower feeds. Set REMUDA_TOPICS_SECRET to the key that signs their tokens.
    #[arg(long)]
    pub(crate) feeds: bool,
    #[command(flatten)]
    pub(crate) limits: FeedLimits,
}

/// Who may create a feed, and the limits.
#[derive(Clone, Debug, Args)]
pub struct FeedLimits {
    /// A user who may create feeds; repeat it or use commas for several. By default every user may.
    #[arg(long = "feeds-publisher", id = "feeds_publisher", value_name = "USER", requires = "feeds")]
    #[arg(value_delimiter = ',')]
    pub publishers: Vec<String>,
    /// The limit on the stored bytes of all feeds.
    #[arg(long = "feeds-max-bytes", id = "feeds_max_bytes", value_name = "BYTES", requires = "feeds")]
    #[arg(default_value_t = 4 << 30, value_parser = value_parser!(u64).range(1..))]
    pub max_bytes: u64,
    /// The bytes that one feed retains. Beyond them its oldest messages are deleted.
    #[arg(long = "feeds-retained-bytes", id = "feeds_retained_bytes", value_name = "BYTES", requires = "feeds")]
    #[arg(default_value_t = 256 << 20, value_parser = value_parser!(u64).range(1..))]
    pub retained_bytes: u64,
    /// The limit on one user's calls per second, averaged over 30 seconds.
    #[arg(long = "feeds-requests-per-second", id = "feeds_requests", value_name = "COUNT", requires = "feeds")]
    #[arg(default_value_t = 200, value_parser = value_parser!(u64).range(1..))]
    pub requests_per_second: u64,
    /// The limit on the bytes that one user sends and receives per second, averaged over 30 seconds.
    #[arg(long = "feeds-bytes-per-second", id = "feeds_bytes", value_name = "BYTES", requires = "feeds")]
    #[arg(default_value_t = 2 << 20, value_parser = value_parser!(u64).range(1..))]
    pub bytes_per_second: u64,
}
