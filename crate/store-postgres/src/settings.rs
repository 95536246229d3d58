//! The connection URL.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use tokio_postgres::config::Host;
use tokio_postgres::Config;

use crate::hosts::Hosts;
use crate::parameters;
use crate::session::describe;
use crate::tls::{Tls, TlsSettings};

/// Every statement reads by an index. Without these settings, a plan that was made for a small table would scan a large one.
const SESSION_OPTIONS: &str = "-c enable_seqscan=off -c enable_bitmapscan=off -c plan_cache_mode=force_generic_plan \
    -c jit=off -c default_transaction_isolation=read\\ committed";
/// The URL cannot override this, because only a warning reveals a commit that was not replicated.
const REQUIRED_OPTIONS: &str = "-c client_min_messages=warning";
/// libpq's parameters that change nothing here. Sessions always use UTF-8, and always need a host that accepts writes.
const WITHOUT_EFFECT: [&str; 6] =
    ["client_encoding", "target_session_attrs", "keepalives_count", "krbsrvname", "gsslib", "gssdelegation"];

/// How one process uses a database.
#[derive(Clone)]
pub struct Settings {
    /// `postgres://USER@HOST/DATABASE`, with any parameters.
    pub url: String,
    /// The password, unless the URL has one.
    pub password: Option<String>,
    /// The most sessions for statements, including one that ends stalled ones. Renewals use one more, and so do exports.
    pub connections: usize,
    /// How long a lease lasts without renewal.
    pub lease: Duration,
    /// The address at which other processes reach this one.
    pub address: String,
}

/// A failed start.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// The URL or a file that it names cannot be used. The message never has the password.
    #[error("the database URL cannot be used: {0}")]
    Url(String),
    /// The server cannot be reached, refuses the user, or has unsafe settings.
    #[error(transparent)]
    Database(#[from] remuda_store::Error),
}

impl Settings {
    pub(crate) fn parse(&self) -> Result<Hosts, ConnectError> {
        let mut values = parameters::parse(&self.url, |name| std::env::var(name).ok()).map_err(ConnectError::Url)?;
        // The driver knows few of libpq's TLS parameters.
        let mut tls = TlsSettings::from_environment();
        values.retain(|name, value| !tls.set(name, value) && !WITHOUT_EFFECT.contains(&name.as_str()));
        let password_file = values.remove("passfile").map(PathBuf::from);
        let password_file = password_file.or_else(|| Some(std::env::home_dir()?.join(".pgpass")));
        let name = values.remove("fallback_application_name").unwrap_or_else(|| "remuda-provider".into());
        values.entry("application_name".into()).or_insert(name);
        if !values.contains_key("hostaddr") {
            values.entry("host".into()).or_insert_with(|| "localhost".into());
        }
        let quoted = |(name, value): (&String, &String)| {
            format!("{name}='{}' ", value.replace('\\', "\\\\").replace('\'', "\\'"))
        };
        let text: String = values.iter().map(quoted).collect();
        let mut config: Config = text.parse().map_err(|error| ConnectError::Url(describe(&error)))?;
        if let (None, Some(password)) = (config.get_password(), &self.password) {
            config.password(password);
        }
        config.options(format!("{SESSION_OPTIONS} {} {REQUIRED_OPTIONS}", config.get_options().unwrap_or_default()));
        let tls = Tls::new(&tls, is_local(&config)).map_err(ConnectError::Url)?;
        Hosts::new(config, tls, password_file).map_err(ConnectError::Url)
    }
}

fn is_local(config: &Config) -> bool {
    let is_local_host = |host: &Host| match host {
        Host::Tcp(name) => name == "localhost" || name.parse().is_ok_and(|address: IpAddr| address.is_loopback()),
        #[cfg(unix)]
        Host::Unix(_) => true,
    };
    config.get_hosts().iter().all(is_local_host) && config.get_hostaddrs().iter().all(IpAddr::is_loopback)
}

#[cfg(test)]
mod tests {
    use super::{is_local, Config};

    #[test]
    fn only_this_machine_is_reached_without_tls_by_default() {
        for (url, expected) in [
            ("postgres://app@localhost/app", true),
            ("postgres://app@[::1]:5433/app", true),
            ("postgres://app@db.example/app", false),
            ("postgres://app@127.0.0.1,db.example/app", false),
            ("postgres://app@localhost/app?hostaddr=192.0.2.1", false),
        ] {
            assert_eq!(is_local(&url.parse::<Config>().unwrap()), expected, "{url}");
        }
    }
}
