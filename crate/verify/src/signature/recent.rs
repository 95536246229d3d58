//! The parsed keys of the latest signers, so that a busy one gets its tables.

use alloc::vec::Vec;

use remuda_wire::{Bytes32, Signature};

use super::PublicKey;

/// A thread has room for 128 small tables, and other streams need some.
const MAX_KEYS: usize = 100;

/// The key that was used last is last.
#[derive(Debug)]
pub(crate) struct RecentKeys(Vec<PublicKey>);

impl RecentKeys {
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// Whether `key` has made each signature of its message.
    pub fn verify_all(&mut self, key: &Bytes32, signed: &[(&[u8], &Signature)]) -> Vec<bool> {
        let known = self.0.iter().rposition(|it| it.bytes() == *key).map(|at| self.0.remove(at));
        let Some(parsed) = known.or_else(|| PublicKey::parse(key)) else { return alloc::vec![false; signed.len()] };
        let verdicts = parsed.verify_all(signed);
        if self.0.len() == MAX_KEYS {
            self.0.remove(0);
        }
        self.0.push(parsed);
        verdicts
    }
}
