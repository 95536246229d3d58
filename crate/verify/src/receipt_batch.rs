//! Append receipts that are hashed and checked together, before each is judged in its turn.

use alloc::vec::Vec;

use remuda_wire::preimage::bulk::hash_all;
use remuda_wire::receipt::AppendReceipt;
use remuda_wire::{Bytes32, Signed};

use crate::signature::{PublicKey, ValidSignature};

/// The results for a few receipts. A result counts only for an equal receipt and the same key.
#[derive(Clone, Debug, Default)]
pub struct ReceiptBatch(Vec<(AppendReceipt, Option<ValidSignature>)>);

impl ReceiptBatch {
    /// A batch without receipts.
    pub const EMPTY: Self = Self(Vec::new());

    /// Checks the signatures. It refuses nothing: a receipt that fails here is checked alone in its turn.
    pub fn check(receipts: &[&AppendReceipt], key: &PublicKey) -> Self {
        let digests = hash_all(receipts.iter().map(|receipt| receipt.signing_bytes()));
        let signed: Vec<_> = digests.iter().zip(receipts).map(|(digest, it)| (*digest, it.signature)).collect();
        let valid = key.verify_ahead(&signed);
        Self(receipts.iter().enumerate().map(|(at, receipt)| (**receipt, valid.get(at).copied().flatten())).collect())
    }

    /// Whether a receipt with this signature was checked.
    pub fn has_tried(&self, receipt: &AppendReceipt) -> bool {
        self.find(receipt).is_some()
    }

    /// The receipt's digest, if `key` is known to have signed it.
    pub(crate) fn signed_digest(&self, receipt: &AppendReceipt, key: &PublicKey) -> Option<Bytes32> {
        let (checked, valid) = self.find(receipt)?;
        valid.filter(|valid| checked == receipt && valid.key == key.bytes()).map(|valid| valid.digest)
    }

    fn find(&self, receipt: &AppendReceipt) -> Option<&(AppendReceipt, Option<ValidSignature>)> {
        self.0.iter().find(|(checked, _)| checked.signature == receipt.signature)
    }
}
