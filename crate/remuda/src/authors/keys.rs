//! The parsed keys of the latest authors. A busy one gets a table, which makes its signatures about four times cheaper.

use remuda_verify::signature::PublicKey;
use remuda_wire::{Bytes32, Signature};

/// A thread has room for 16 tables, and the providers' keys need some.
const MAX_KEYS: usize = 8;

/// The key that was used last is last.
#[derive(Default)]
pub struct Keys(Vec<PublicKey>);

impl Keys {
    pub fn verify(&mut self, key: &Bytes32, message: &[u8], signature: &Signature) -> bool {
        let known = self.0.iter().position(|it| it.bytes() == *key).map(|at| self.0.remove(at));
        let Some(parsed) = known.or_else(|| PublicKey::parse(key)) else { return false };
        let is_valid = parsed.verify(message, signature).is_ok();
        if self.0.len() == MAX_KEYS {
            self.0.remove(0);
        }
        self.0.push(parsed);
        is_valid
    }
}
