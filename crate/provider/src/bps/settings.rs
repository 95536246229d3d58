//! The flags of the BPS broker.

use clap::{value_parser, Args};

/// The flags of the BPS broker.
#[derive(Clone, Debug, Args)]
pub struct BpsSettings {
    /// Serve a BPS broker. Set REMUDA_TOPICS_SECRET to the key that signs its tokens.
    #[arg(long)]
    pub(crate) bps: bool,
    #[command(flatten)]
    pub(crate) limits: BpsLimits,
}

/// The limits of the broker and of each user.
#[derive(Clone, Debug, Args)]
pub struct BpsLimits {
    /// The limit on cohorts with a connection. A cohort is one author's topic.
    #[arg(long = "bps-cohorts", id = "bps_cohorts", value_name = "COUNT", requires = "bps")]
    #[arg(default_value_t = 1_024, value_parser = value_parser!(u32).range(1..))]
    pub cohorts: u32,
    /// The limit on the subscribers of one cohort.
    #[arg(long = "bps-subscribers", id = "bps_subscribers", value_name = "COUNT", requires = "bps")]
    #[arg(default_value_t = 1_024, value_parser = value_parser!(u32).range(1..))]
    pub subscribers: u32,
    /// The limit on one user's open connections.
    #[arg(long = "bps-connections", id = "bps_connections", value_name = "COUNT", requires = "bps")]
    #[arg(default_value_t = 32, value_parser = value_parser!(u64).range(1..))]
    pub connections: u64,
    /// The limit on one user's messages per second, averaged over 30 seconds. Further ones are delayed.
    #[arg(long = "bps-messages-per-second", id = "bps_messages", value_name = "COUNT", requires = "bps")]
    #[arg(default_value_t = 50, value_parser = value_parser!(u64).range(1..))]
    pub messages_per_second: u64,
}
