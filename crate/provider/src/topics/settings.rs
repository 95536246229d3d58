//! The flags and secrets of the topics service.

use anyhow::{ensure, Result};
use clap::{value_parser, Args};

const SECRET: &str = "REMUDA_TOPICS_SECRET";
const NEXT_SECRET: &str = "REMUDA_TOPICS_SECRET_NEXT";
/// HS256 needs a key as long as its hash (RFC 7518 section 3.2).
const MIN_SECRET_BYTES: usize = 32;

/// The flags of the topics service.
#[derive(Clone, Debug, Args)]
pub struct TopicsSettings {
    /// Serve gRPC-Web topics, the backend of MLS groups. Set REMUDA_TOPICS_SECRET to the key that signs their tokens.
    #[arg(long)]
    topics: bool,
    #[command(flatten)]
    limits: TopicLimits,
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
    /// The limit on the stored bytes of all topics.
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

impl TopicsSettings {
    /// Reads the secrets from the environment. Returns `None` without `--topics`.
    ///
    /// # Errors
    /// When a secret is missing or too short.
    pub fn options(&self) -> Result<Option<Options>> {
        if !self.topics {
            return Ok(None);
        }
        let mut secrets = vec![secret(SECRET)?];
        if std::env::var_os(NEXT_SECRET).is_some_and(|next| !next.is_empty()) {
            secrets.push(secret(NEXT_SECRET)?);
        }
        Ok(Some(Options { secrets, limits: self.limits.clone() }))
    }
}

fn secret(variable: &str) -> Result<String> {
    let secret = std::env::var(variable).unwrap_or_default().trim().to_owned();
    ensure!(
        secret.len() >= MIN_SECRET_BYTES && secret.bytes().all(|byte| byte.is_ascii_graphic()),
        "For --topics, set {variable} to at least {MIN_SECRET_BYTES} random ASCII characters, such as the output of \
         `openssl rand -hex 32`."
    );
    Ok(secret)
}
