//! The fast path for a key that signs often. It only accepts: the library confirms every rejection.
//!
//! ```text
//! accept  <=>  A not of small order,  S < l,  R not of small order,  compress(S B - k A) = R
//! ```
//! Here `k = SHA-512(R || A || M) mod l`. This is the rule of `verify_strict`. Bytes that equal a compressed point are
//! canonical, so `R` is of small order exactly if it is one of eight encodings, and it need not be decoded.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

use curve25519_dalek::constants::{ED25519_BASEPOINT_COMPRESSED, EIGHT_TORSION};
use curve25519_dalek::Scalar;
use ed25519_dalek::VerifyingKey;
use once_cell::race::OnceBox;
use remuda_curve::{Encoded, Table, TableSize};
use remuda_wire::Signature;
use sha2::{Digest, Sha512};

/// The rules for the tables of one size.
struct Tier {
    size: TableSize,
    /// After this many signatures, a table would have saved about the time that it takes to compute.
    after_signatures: u32,
    /// A provider has a key for each session. This bounds the tables of each size to 7.5 MiB.
    max_tables: usize,
    tables: AtomicUsize,
}

/// The faster one is first.
static TIERS: [Tier; 2] = [
    Tier { size: TableSize::Large, after_signatures: 256, max_tables: 16, tables: AtomicUsize::new(0) },
    Tier { size: TableSize::Small, after_signatures: 8, max_tables: 128, tables: AtomicUsize::new(0) },
];

static BASE: Tables = Tables::new();

/// A table that counts against the limit of its tier. It is `None` for a point of small order.
struct Counted(&'static Tier, Option<Table>);

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.tables.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The tables of one point. They grow with its use.
pub(super) struct Tables {
    signatures: AtomicU32,
    by_tier: [OnceBox<Counted>; 2],
}

impl Tables {
    pub const fn new() -> Self {
        Self { signatures: AtomicU32::new(0), by_tier: [OnceBox::new(), OnceBox::new()] }
    }

    pub fn signatures(&self) -> u32 {
        self.signatures.load(Ordering::Relaxed)
    }

    /// Computes a table of this key whatever the limits are.
    pub fn prepare(&self, key: &VerifyingKey, size: TableSize) {
        self.fastest(|size| table_of(key, size), |tier| tier.size == size);
    }

    /// Whether each signature is valid for its message. Without a table it accepts nothing.
    pub fn accepts(&self, key: &VerifyingKey, signed: &[(&[u8], &Signature)]) -> Vec<bool> {
        let count = self.count(signed.len());
        let has_room = |tier: &Tier| tier.tables.load(Ordering::Relaxed) < tier.max_tables;
        let own = self.fastest(|size| table_of(key, size), |tier| count > tier.after_signatures && has_room(tier));
        match own.and_then(|own| Some((own, base_table(signed.len())?))) {
            Some((own, base)) => accepts(key.as_bytes(), own, base, signed),
            None => alloc::vec![false; signed.len()],
        }
    }

    /// Adds signatures, and returns their total.
    fn count(&self, signatures: usize) -> u32 {
        self.signatures.fetch_add(u32::try_from(signatures).unwrap_or(0), Ordering::Relaxed);
        self.signatures()
    }

    /// The fastest table that exists or is due.
    fn fastest(&self, compute: impl Fn(TableSize) -> Option<Table>, is_due: impl Fn(&Tier) -> bool) -> Option<&Table> {
        let (tier, cell) = TIERS.iter().zip(&self.by_tier).find(|(tier, cell)| cell.get().is_some() || is_due(tier))?;
        let counted = cell.get_or_init(|| {
            tier.tables.fetch_add(1, Ordering::Relaxed);
            Box::new(Counted(tier, compute(tier.size)))
        });
        counted.1.as_ref()
    }
}

fn table_of(key: &VerifyingKey, size: TableSize) -> Option<Table> {
    (!key.is_weak()).then(|| Table::new(key.as_bytes(), size))?
}

/// The signatures of all keys count towards the larger table of the base point.
fn base_table(signatures: usize) -> Option<&'static Table> {
    let count = BASE.count(signatures);
    let is_due = |tier: &Tier| tier.size == TableSize::Small || count > tier.after_signatures;
    BASE.fastest(|size| Table::new(ED25519_BASEPOINT_COMPRESSED.as_bytes(), size), is_due)
}

fn accepts(key: &Encoded, own: &Table, base: &Table, signed: &[(&[u8], &Signature)]) -> Vec<bool> {
    static SMALL_ORDER: OnceBox<[Encoded; 8]> = OnceBox::new();
    let small_order = SMALL_ORDER.get_or_init(|| Box::new(EIGHT_TORSION.map(|point| point.compress().0)));
    let scalars = signed.iter().map(|(message, signature)| {
        let signature = ed25519_dalek::Signature::from_bytes(&signature.0);
        let hash = Sha512::new().chain_update(signature.r_bytes()).chain_update(key).chain_update(message);
        let challenge = Scalar::from_bytes_mod_order_wide(&hash.finalize().into());
        [Scalar::from_bytes_mod_order(*signature.s_bytes()).to_bytes(), challenge.to_bytes()]
    });
    let scalars: Vec<_> = scalars.collect();
    let points = remuda_curve::differences(base, own, &scalars);
    // An `S` that reduction changed was not below `l`.
    let is_valid = |(at, (_, signature)): (usize, &(_, &Signature))| {
        points.get(at).is_some_and(|r| [*r, scalars[at][0]].as_flattened() == signature.0 && !small_order.contains(r))
    };
    signed.iter().enumerate().map(is_valid).collect()
}
