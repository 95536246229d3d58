//! libpq's TLS parameters.
//!
//! One default differs. Without `sslmode`, a server on another machine must have a valid certificate for its name.

mod certificate;
mod verifier;

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, SupportedProtocolVersion};
use tokio_postgres::config::SslMode;
use tokio_postgres_rustls::MakeRustlsConnect;

use self::verifier::{Trust, Verifier};

/// Each parameter, and the environment variable that gives its default. `sslcompression` has no effect in PostgreSQL either.
const PARAMETERS: [(&str, &str); 13] = [
    ("sslmode", "PGSSLMODE"),
    ("sslrootcert", "PGSSLROOTCERT"),
    ("sslcert", "PGSSLCERT"),
    ("sslkey", "PGSSLKEY"),
    ("sslpassword", ""),
    ("sslcertmode", "PGSSLCERTMODE"),
    ("sslcrl", "PGSSLCRL"),
    ("sslcrldir", "PGSSLCRLDIR"),
    ("sslsni", "PGSSLSNI"),
    ("sslcompression", "PGSSLCOMPRESSION"),
    ("ssl_min_protocol_version", "PGSSLMINPROTOCOLVERSION"),
    ("ssl_max_protocol_version", "PGSSLMAXPROTOCOLVERSION"),
    ("gssencmode", "PGGSSENCMODE"),
];

/// The values of [`PARAMETERS`].
pub(crate) struct TlsSettings(HashMap<String, String>);

impl TlsSettings {
    pub fn from_environment() -> Self {
        let value = |(name, variable): (&str, &str)| Some((name.to_owned(), std::env::var(variable).ok()?));
        Self(PARAMETERS.into_iter().filter_map(value).collect())
    }

    /// Returns false for a parameter that is not about TLS.
    pub fn set(&mut self, name: &str, value: &str) -> bool {
        let (name, value) = match (name, value) {
            ("ssl", "true") | ("requiressl", "1") => ("sslmode", "require"),
            ("requiressl", _) => ("sslmode", "prefer"),
            _ if PARAMETERS.iter().any(|(known, _)| *known == name) => (name, value),
            _ => return false,
        };
        self.0.insert(name.to_owned(), value.to_owned());
        true
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// The file that a parameter names, or else libpq's default file if it exists.
    fn file(&self, name: &str, default: &str) -> Option<PathBuf> {
        let default = || Some(std::env::home_dir()?.join(".postgresql").join(default)).filter(|file| file.exists());
        self.get(name).map(PathBuf::from).or_else(default)
    }

    fn versions(&self) -> Result<Vec<&'static SupportedProtocolVersion>, String> {
        let minor = |name, default| match self.get(name).map(str::to_lowercase).as_deref() {
            None => Ok(default),
            Some("tlsv1" | "tlsv1.1") => Ok(1),
            Some("tlsv1.2") => Ok(2),
            Some("tlsv1.3") => Ok(3),
            Some(other) => Err(format!("{name} is TLSv1.2 or TLSv1.3, not {other}")),
        };
        let range = minor("ssl_min_protocol_version", 2)?..=minor("ssl_max_protocol_version", 3)?;
        let versions: Vec<_> = [(3, &TLS13), (2, &TLS12)]
            .into_iter()
            .filter(|(minor, _)| range.contains(minor))
            .map(|(_, it)| it)
            .collect();
        if versions.is_empty() {
            return Err("ssl_min_protocol_version and ssl_max_protocol_version must allow TLSv1.2 or TLSv1.3".into());
        }
        Ok(versions)
    }

    fn revocations(&self) -> Result<Vec<CertificateRevocationListDer<'static>>, String> {
        let mut files = Vec::from_iter(self.file("sslcrl", "root.crl"));
        if let Some(folder) = self.get("sslcrldir") {
            let entries =
                std::fs::read_dir(folder).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
            files.append(&mut entries.map_err(|error| format!("sslcrldir {folder}: {error}"))?);
        }
        Ok(files.iter().map(|file| read_pem("sslcrl", file)).collect::<Result<Vec<_>, _>>()?.concat())
    }

    /// `None` if the mode checks no certificate.
    fn trust(&self, mode: &str, crypto: &Arc<CryptoProvider>) -> Result<Option<Trust>, String> {
        let (roots, checks_name) = match self.file("sslrootcert", "root.crt") {
            Some(file) if file != Path::new("system") => (read_pem("sslrootcert", &file)?, mode == "verify-full"),
            // Anyone can get a certificate from a public authority, so only the name proves anything.
            file if mode.starts_with("verify") || file.is_some() => {
                (rustls_native_certs::load_native_certs().certs, true)
            }
            _ => return Ok(None),
        };
        Trust::new(roots, self.revocations()?, checks_name, crypto).map(Some)
    }

    fn client_certificate(&self, crypto: &CryptoProvider) -> Result<Option<CertifiedKey>, String> {
        let Some(file) = self.file("sslcert", "postgresql.crt").filter(|_| self.get("sslcertmode") != Some("disable"))
        else {
            return Ok(None);
        };
        let chain: Vec<CertificateDer<'_>> = read_pem("sslcert", &file)?;
        let file = self.file("sslkey", "postgresql.key").ok_or("sslcert needs sslkey")?;
        let unusable = |cause: String| {
            format!("sslkey {}: {cause}. It must be an unencrypted key, as `openssl pkey` writes it", file.display())
        };
        let bytes = std::fs::read(&file).map_err(|error| unusable(error.to_string()))?;
        let key = PrivateKeyDer::from_pem_slice(&bytes)
            .or_else(|error| PrivateKeyDer::try_from(bytes).map_err(|_| unusable(error.to_string())))?;
        let key = crypto.key_provider.load_private_key(key).map_err(|error| unusable(error.to_string()))?;
        Ok(Some(CertifiedKey::new(chain, key)))
    }
}

fn read_pem<T: PemObject>(parameter: &str, file: &Path) -> Result<Vec<T>, String> {
    T::pem_file_iter(file)
        .and_then(Iterator::collect)
        .map_err(|error| format!("{parameter} {}: {error}", file.display()))
}

/// How connections over TCP are protected.
pub(crate) struct Tls {
    /// The ways to try, in order.
    pub modes: &'static [SslMode],
    pub connector: MakeRustlsConnect,
}

impl Tls {
    /// `is_local` says whether every host is this machine.
    pub fn new(settings: &TlsSettings, is_local: bool) -> Result<Self, String> {
        let default = if is_local && settings.get("sslrootcert").is_none() { "allow" } else { "verify-full" };
        let mode = settings.get("sslmode").unwrap_or(default);
        let modes: &[_] = match mode {
            "disable" => &[SslMode::Disable],
            "allow" => &[SslMode::Disable, SslMode::Require],
            "prefer" => &[SslMode::Prefer, SslMode::Disable],
            "require" | "verify-ca" | "verify-full" => &[SslMode::Require],
            other => {
                return Err(format!(
                    "sslmode is allow, prefer, require, verify-ca, verify-full or disable, not {other}"
                ))
            }
        };
        if settings.get("gssencmode") == Some("require") {
            return Err("gssencmode=require is not supported; use sslmode".into());
        }
        #[allow(
            deprecated,
            reason = "the replacement needs a large C build; only post-quantum key exchange is missing"
        )]
        let crypto = Arc::new(rustls::crypto::ring::default_provider());
        let (trust, client) = match mode {
            "disable" => (None, None),
            _ => (settings.trust(mode, &crypto)?, settings.client_certificate(&crypto)?),
        };
        if !is_local && mode != "disable" && (trust.is_none() || modes.len() > 1) {
            tracing::warn!("sslmode={mode} does not prove the server's identity. Use verify-full, with sslrootcert.");
        }
        let verifier = Verifier { trust, algorithms: crypto.signature_verification_algorithms };
        let builder = ClientConfig::builder_with_provider(crypto)
            .with_protocol_versions(&settings.versions()?)
            .map_err(|error| error.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match client {
            Some(key) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(key))),
            None => builder.with_no_client_auth(),
        };
        config.enable_sni = settings.get("sslsni") != Some("0");
        config.alpn_protocols = vec![b"postgresql".to_vec()];
        Ok(Self { modes, connector: MakeRustlsConnect::new(config) })
    }
}
