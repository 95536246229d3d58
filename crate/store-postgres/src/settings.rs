//! The connection URL and its TLS settings.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use percent_encoding::percent_decode_str;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::CertificateDer;
use rustls::{ClientConfig, RootCertStore};
use tokio_postgres::config::{Host, SslMode, TargetSessionAttrs};
use tokio_postgres::Config;
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::pool::{describe, TIMEOUT};

/// Every statement reads by an index. Without these settings, a plan that was made for a small table would scan a large one.
const SESSION_OPTIONS: &str = "-c enable_seqscan=off -c enable_bitmapscan=off -c plan_cache_mode=force_generic_plan \
    -c jit=off -c client_min_messages=warning -c default_transaction_isolation=read\\ committed";

/// How one process uses a database.
#[derive(Clone)]
pub struct Settings {
    /// `postgres://USER@HOST/DATABASE`, with any parameters.
    pub url: String,
    /// The password, unless the URL has one.
    pub password: Option<String>,
    /// The size of the pool. Lease renewals and each export use one more connection.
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
    pub(crate) fn parse(&self) -> Result<(Config, MakeRustlsConnect), ConnectError> {
        if !self.url.starts_with("postgres://") && !self.url.starts_with("postgresql://") {
            return Err(ConnectError::Url("expected postgres://USER@HOST/DATABASE".into()));
        }
        // The driver knows neither `sslrootcert` nor the verifying modes.
        let (base, query) = self.url.split_once('?').unwrap_or((&self.url, ""));
        let (mut mode, mut authority, mut rest) = (None, None, Vec::new());
        for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
            match parameter.split_once('=') {
                Some(("sslmode", value)) => mode = Some(value),
                Some(("sslrootcert", value)) => authority = Some(percent_decode_str(value).decode_utf8_lossy()),
                _ => rest.push(parameter),
            }
        }
        let url = if rest.is_empty() { base.to_owned() } else { format!("{base}?{}", rest.join("&")) };
        let mut config: Config = url.parse().map_err(|error| ConnectError::Url(describe(&error)))?;
        let uses_tls = match mode {
            Some("disable") => false,
            Some("require" | "verify-ca" | "verify-full") => true,
            None | Some("allow" | "prefer") => authority.is_some() || !is_local(&config),
            Some(other) => return Err(ConnectError::Url(format!("sslmode is verify-full or disable, not {other}"))),
        };
        if let (None, Some(password)) = (config.get_password(), &self.password) {
            config.password(password);
        }
        if config.get_application_name().is_none() {
            config.application_name("remuda-provider");
        }
        let options = format!("{SESSION_OPTIONS} {}", config.get_options().unwrap_or_default());
        config
            .options(options)
            .ssl_mode(if uses_tls { SslMode::Require } else { SslMode::Disable })
            .target_session_attrs(TargetSessionAttrs::ReadWrite)
            .connect_timeout(TIMEOUT / 3)
            .keepalives_idle(Duration::from_secs(30));
        let roots = if uses_tls { trusted_roots(authority.as_deref())? } else { RootCertStore::empty() };
        #[allow(
            deprecated,
            reason = "the replacement needs a large C build; only post-quantum key exchange is missing"
        )]
        let crypto = Arc::new(rustls::crypto::ring::default_provider());
        let tls = ClientConfig::builder_with_provider(crypto)
            .with_safe_default_protocol_versions()
            .map_err(|error| ConnectError::Url(error.to_string()))?;
        Ok((config, MakeRustlsConnect::new(tls.with_root_certificates(roots).with_no_client_auth())))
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

fn trusted_roots(file: Option<&str>) -> Result<RootCertStore, ConnectError> {
    let certificates = match file.filter(|file| *file != "system") {
        Some(file) => CertificateDer::pem_file_iter(file)
            .and_then(Iterator::collect)
            .map_err(|error| ConnectError::Url(format!("sslrootcert {file}: {error}")))?,
        None => rustls_native_certs::load_native_certs().certs,
    };
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates);
    if roots.is_empty() {
        return Err(ConnectError::Url("no certificate authority was found; set sslrootcert to a PEM file".into()));
    }
    Ok(roots)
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
