//! The fast path for a key that signs often. It only accepts: the library confirms every rejection.
//!
//! ```text
//! accept  <=>  A not of small order,  S < l,  R not of small order,  compress(S B - k A) = R
//! ```
//! Here `k = SHA-512(R || A || M) mod l`. This is the rule of `verify_strict`. Bytes that equal a compressed point are
//! canonical, so `R` is of small order exactly if it is one of eight encodings, and it need not be decoded.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::sync::atomic::{AtomicUsize, Ordering};

use curve25519_dalek::constants::EIGHT_TORSION;
use curve25519_dalek::Scalar;
use ed25519_dalek::VerifyingKey;
use once_cell::race::OnceBox;
use remuda_curve::{Encoded, Table};
use remuda_wire::Signature;
use sha2::{Digest, Sha512};

/// A provider has a key for each session. This bounds their tables to 7.5 MiB.
const MAX_TABLES: usize = 16;
static TABLES: AtomicUsize = AtomicUsize::new(0);

pub(super) struct KeyTable {
    key: Encoded,
    /// `None` for a key of small order.
    table: Option<Table>,
}

impl KeyTable {
    pub fn has_room() -> bool {
        TABLES.load(Ordering::Relaxed) < MAX_TABLES
    }

    pub fn new(key: &VerifyingKey) -> Self {
        TABLES.fetch_add(1, Ordering::Relaxed);
        Self { key: key.to_bytes(), table: if key.is_weak() { None } else { Table::new(key.as_bytes()) } }
    }

    /// Whether each signature is valid for its message.
    pub fn accepts(&self, signed: &[(&[u8], &Signature)]) -> Vec<bool> {
        static SMALL_ORDER: OnceBox<[Encoded; 8]> = OnceBox::new();
        let small_order = SMALL_ORDER.get_or_init(|| Box::new(EIGHT_TORSION.map(|point| point.compress().0)));
        let scalars = signed.iter().map(|(message, signature)| {
            let signature = ed25519_dalek::Signature::from_bytes(&signature.0);
            let hash = Sha512::new().chain_update(signature.r_bytes()).chain_update(self.key).chain_update(message);
            let challenge = Scalar::from_bytes_mod_order_wide(&hash.finalize().into());
            [Scalar::from_bytes_mod_order(*signature.s_bytes()).to_bytes(), challenge.to_bytes()]
        });
        let scalars: Vec<_> = scalars.collect();
        let points = self.table.as_ref().and_then(|table| table.differences(&scalars)).unwrap_or_default();
        // An `S` that reduction changed was not below `l`.
        let is_valid = |(at, (_, signature)): (usize, &(_, &Signature))| {
            points
                .get(at)
                .is_some_and(|r| [*r, scalars[at][0]].as_flattened() == signature.0 && !small_order.contains(r))
        };
        signed.iter().enumerate().map(is_valid).collect()
    }
}

impl Drop for KeyTable {
    fn drop(&mut self) {
        TABLES.fetch_sub(1, Ordering::Relaxed);
    }
}
