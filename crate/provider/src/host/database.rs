//! The flags of a provider on PostgreSQL, and the start of a node from them.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{ensure, Context, Result};
use axum::http::uri::Authority;
use clap::{value_parser, Args};
use remuda_store_postgres::{Database, Settings};
use tokio::net::TcpListener;

use super::{import, key};
use crate::cluster::Timeouts;
use crate::identity::Identity;
use crate::server::bind;

/// The flags that apply with `--database`.
#[derive(Clone, Args)]
#[command(next_help_heading = "PostgreSQL")]
pub(super) struct DatabaseSettings {
    /// Store everything in PostgreSQL instead of --data: postgres://USER@HOST/DATABASE. PGPASSWORD or ~/.pgpass may hold the password.
    #[arg(long, value_name = "URL", conflicts_with = "data")]
    database: Option<String>,
    /// The file with the provider's secret key, unless REMUDA_PROVIDER_SECRET_KEY has it. All nodes need the same key.
    #[arg(long, value_name = "FILE", requires = "database")]
    key_file: Option<PathBuf>,
    /// Move a data folder into the database, and exit. Run it again after an interruption.
    #[arg(long, value_name = "FOLDER", requires = "database")]
    import: Option<PathBuf>,
    /// The address to listen on for other nodes. Defaults to the IP address of --listen, and any free port.
    #[arg(long, value_name = "IP:PORT", requires = "database")]
    peer_listen: Option<SocketAddr>,
    /// The address at which other nodes reach --peer-listen, if it is not that address itself.
    #[arg(long, value_name = "HOST:PORT", requires = "database")]
    peer_address: Option<Authority>,
    /// The limit on this node's connections for statements. Leases use one more, and so does a backup.
    #[arg(long, value_name = "COUNT", default_value_t = 16, value_parser = value_parser!(u16).range(1..))]
    database_connections: u16,
    /// How long the streams of a failed node wait for another node, in milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 5_000, value_parser = value_parser!(u64).range(500..=600_000))]
    lease_ms: u64,
}

/// The URL can hold a password.
impl std::fmt::Debug for DatabaseSettings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("DatabaseSettings(..)")
    }
}

/// The parts of a node that its flags determine.
pub(super) struct Joined {
    pub database: Arc<Database>,
    pub identity: Arc<Identity>,
    pub peers: TcpListener,
    pub timeouts: Timeouts,
}

impl DatabaseSettings {
    fn connect(&self, url: &str, address: String) -> Result<Database> {
        let settings = Settings {
            url: url.to_owned(),
            password: std::env::var("PGPASSWORD").ok().filter(|password| !password.is_empty()),
            connections: self.database_connections.into(),
            lease: Duration::from_millis(self.lease_ms),
            address,
        };
        Database::connect(&settings).context("cannot use --database")
    }

    /// Performs `--import`. Returns false without that flag.
    pub fn import(&self) -> Result<bool> {
        let (Some(url), Some(folder)) = (&self.database, &self.import) else { return Ok(false) };
        import::run(folder, self.key_file.as_deref(), &self.connect(url, String::new())?).map(|()| true)
    }

    /// `None` without `--database`. `ip` is the address that clients connect to.
    pub fn join(&self, ip: IpAddr, idle_ms: u64) -> Result<Option<Joined>> {
        let Some(url) = &self.database else { return Ok(None) };
        let identity = Arc::new(Identity::from_seed(key::require(self.key_file.as_deref())?));
        let peers = bind(self.peer_listen.unwrap_or(SocketAddr::new(ip, 0)))?;
        let listening = peers.local_addr()?;
        ensure!(
            self.peer_address.is_some() || !listening.ip().is_unspecified(),
            "Pass --peer-listen with an address of this machine that the other nodes can reach."
        );
        let address = match &self.peer_address {
            Some(address) => format!("{}:{}", address.host(), address.port_u16().unwrap_or(listening.port())),
            None => listening.to_string(),
        };
        tracing::info!("other nodes reach this one at {address}");
        let timeouts = Timeouts { lease: Duration::from_millis(self.lease_ms), idle_ms };
        Ok(Some(Joined { database: Arc::new(self.connect(url, address)?), identity, peers, timeouts }))
    }
}
