//! The connection URL.

use std::net::IpAddr;
use std::time::Duration;

use percent_encoding::percent_decode_str;
use tokio_postgres::config::Host;
use tokio_postgres::Config;

use crate::hosts::Hosts;
use crate::session::describe;
use crate::tls::{Tls, TlsSettings};

/// Every statement reads by an index. Without these settings, a plan that was made for a small table would scan a large one.
const SESSION_OPTIONS: &str = "-c enable_seqscan=off -c enable_bitmapscan=off -c plan_cache_mode=force_generic_plan \
    -c jit=off -c default_transaction_isolation=read\\ committed";
/// The URL cannot override this, because only a warning reveals a commit that was not replicated.
const REQUIRED_OPTIONS: &str = "-c client_min_messages=warning";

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
        if !self.url.starts_with("postgres://") && !self.url.starts_with("postgresql://") {
            return Err(ConnectError::Url("expected postgres://USER@HOST/DATABASE".into()));
        }
        // The driver knows few of libpq's TLS parameters.
        let (base, query) = self.url.split_once('?').unwrap_or((&self.url, ""));
        let (mut tls, mut rest) = (TlsSettings::from_environment(), Vec::new());
        for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
            let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
            if !tls.set(name, &percent_decode_str(value).decode_utf8_lossy()) {
                rest.push(parameter);
            }
        }
        let url = if rest.is_empty() { base.to_owned() } else { format!("{base}?{}", rest.join("&")) };
        let mut config: Config = url.parse().map_err(|error| ConnectError::Url(describe(&error)))?;
        if let (None, Some(password)) = (config.get_password(), &self.password) {
            config.password(password);
        }
        if config.get_application_name().is_none() {
            config.application_name("remuda-provider");
        }
        config.options(format!("{SESSION_OPTIONS} {} {REQUIRED_OPTIONS}", config.get_options().unwrap_or_default()));
        let tls = Tls::new(&tls, is_local(&config)).map_err(ConnectError::Url)?;
        Hosts::new(config, tls).map_err(ConnectError::Url)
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
