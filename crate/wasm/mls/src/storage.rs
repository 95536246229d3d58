//! openmls's key-value store as bytes.

use std::sync::PoisonError;

use openmls::group::GroupId;
use openmls_rust_crypto::OpenMlsRustCrypto;
use openmls_traits::OpenMlsProvider;
use tls_codec::{TlsDeserialize, TlsSerialize, TlsSize, VLBytes};

/// The format of [`StoredGroup`], including openmls's own serialization.
pub const VERSION: u8 = 1;

#[derive(TlsDeserialize, TlsSerialize, TlsSize)]
pub struct StoredGroup {
    pub version: u8,
    pub id: GroupId,
    pub entries: Vec<Entry>,
    /// A JSON array.
    pub proposals: VLBytes,
}

#[derive(Debug, TlsDeserialize, TlsSerialize, TlsSize)]
pub struct Entry {
    key: VLBytes,
    value: VLBytes,
}

pub fn export(provider: &OpenMlsRustCrypto) -> Vec<Entry> {
    let values = provider.storage().values.read().unwrap_or_else(PoisonError::into_inner);
    values.iter().map(|(key, value)| Entry { key: key.clone().into(), value: value.clone().into() }).collect()
}

pub fn import(entries: &[Entry]) -> OpenMlsRustCrypto {
    let provider = OpenMlsRustCrypto::default();
    let pairs = entries.iter().map(|entry| (entry.key.as_slice().to_vec(), entry.value.as_slice().to_vec()));
    provider.storage().values.write().unwrap_or_else(PoisonError::into_inner).extend(pairs);
    provider
}

pub fn remove(provider: &OpenMlsRustCrypto, entries: &[Entry]) {
    let mut values = provider.storage().values.write().unwrap_or_else(PoisonError::into_inner);
    for entry in entries {
        values.remove(entry.key.as_slice());
    }
}
