//! Bearer tokens and each user's limits. Topics, feeds and broadcasts accept the same tokens.

pub(crate) mod quota;
pub(crate) mod token;

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::{ensure, Result};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;

const SECRET: &str = "REMUDA_TOPICS_SECRET";
const NEXT_SECRET: &str = "REMUDA_TOPICS_SECRET_NEXT";
/// HS256 needs a key as long as its hash (RFC 7518 section 3.2).
const MIN_SECRET_BYTES: usize = 32;

/// Reads the keys that may sign a token from the environment. `flag` names the service in the error.
pub(crate) fn secrets(flag: &str) -> Result<Vec<String>> {
    let mut secrets = vec![secret(SECRET, flag)?];
    if std::env::var_os(NEXT_SECRET).is_some_and(|next| !next.is_empty()) {
        secrets.push(secret(NEXT_SECRET, flag)?);
    }
    Ok(secrets)
}

fn secret(variable: &str, flag: &str) -> Result<String> {
    let secret = std::env::var(variable).unwrap_or_default().trim().to_owned();
    ensure!(
        secret.len() >= MIN_SECRET_BYTES && secret.bytes().all(|byte| byte.is_ascii_graphic()),
        "For {flag}, set {variable} to at least {MIN_SECRET_BYTES} random ASCII characters, such as the output of \
         `openssl rand -hex 32`."
    );
    Ok(secret)
}

/// Counts of refusals, by reason.
#[derive(Debug, Default)]
pub(crate) struct Refusals(Mutex<BTreeMap<&'static str, u64>>);

impl Refusals {
    pub fn count(&self, reason: &'static str) {
        *lock(&self.0).entry(reason).or_default() += 1;
    }

    pub fn counts(&self) -> Vec<(&'static str, u64)> {
        lock(&self.0).clone().into_iter().collect()
    }
}

/// A counter with the label `reason`.
pub(crate) fn by_reason(counts: &[(&'static str, u64)]) -> Family<[(&'static str, &'static str); 1], Counter> {
    let family = Family::<_, Counter>::default();
    for (reason, count) in counts {
        family.get_or_create(&[("reason", *reason)]).inc_by(*count);
    }
    family
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
