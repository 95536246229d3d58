//! Finds split views: contradictions between the signed objects of several files.

use alloc::vec::Vec;

use remuda_wire::context::SigningContext;
use remuda_wire::verdict::Contradiction;
use remuda_wire::Bytes32;

use super::claims::{ClaimPool, Statement};
use super::{Continuity, Evidence, Interval};
use crate::evidence::{EvidencePool, Evident};

/// Chain, stream and provider key. A file signed with another key must never accuse a provider.
pub(super) type Signer = (SigningContext, Bytes32, Bytes32);

/// Everything that the files have of one signer.
#[derive(Debug, Default)]
struct Signed {
    objects: EvidencePool,
    claims: ClaimPool,
    continuity: Continuity,
}

/// An item of the current file that contradicts an earlier item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fork {
    /// How.
    pub code: Contradiction,
    /// The file of the earlier item, counted from zero. It may be the current file.
    pub file: usize,
    /// The earlier item and the later one, each numbered within its file.
    pub items: [usize; 2],
}

/// Signed objects that outlive the audit of their file. The default compares only held objects.
#[derive(Debug, Default)]
pub struct Comparison {
    spans_files: bool,
    signers: Vec<(Signer, Signed)>,
    /// The total count of items at the end of each finished file.
    ends: Vec<usize>,
}

impl Comparison {
    /// Compares every signed object.
    pub fn across_files() -> Self {
        Self { spans_files: true, ..Self::default() }
    }

    /// Whether old objects were dropped to bound memory.
    pub fn forgot(&self) -> bool {
        self.signers.iter().any(|(_, it)| it.objects.forgot() || it.claims.forgot())
    }

    /// The holes that no file so far covers, each with its stream. Only files of one signer continue each other.
    pub fn missing(&self) -> Vec<(Bytes32, Interval)> {
        let mut holes = Vec::new();
        for ((_, stream_id, _), signed) in &self.signers {
            holes.extend(signed.continuity.missing().into_iter().map(|hole| (*stream_id, hole)));
        }
        holes
    }

    pub(super) const fn spans_files(&self) -> bool {
        self.spans_files
    }

    pub(super) fn end_file(&mut self, items: usize) {
        self.ends.push(self.number(items));
    }

    fn start_of(&self, file: usize) -> usize {
        file.checked_sub(1).and_then(|before| self.ends.get(before)).copied().unwrap_or(0)
    }

    /// Adds an object of the current file, and returns what it contradicts.
    pub(super) fn insert(&mut self, signer: Signer, item: usize, object: &dyn Evident, digest: Bytes32) -> Vec<Fork> {
        let number = self.number(item);
        let found = self.of(signer).objects.insert_evident(number, object, digest);
        found.into_iter().map(|(code, earlier)| self.locate(Evidence { code, items: [earlier, number] })).collect()
    }

    pub(super) fn state(&mut self, signer: Signer, item: usize, statement: Statement<'_>) {
        let number = self.number(item);
        self.of(signer).claims.add(number, statement);
    }

    /// Takes the verified parts of the current file, and returns the contradictions that its statements have added.
    pub(super) fn conclude(&mut self, signer: Signer, continuity: &Continuity) -> Vec<Fork> {
        let signed = self.of(signer);
        signed.continuity.absorb(continuity);
        signed.claims.convict().into_iter().map(|evidence| self.locate(evidence)).collect()
    }

    /// The number of an item of the current file among the items of all files.
    fn number(&self, item: usize) -> usize {
        self.start_of(self.ends.len()).saturating_add(item)
    }

    #[inline(never)]
    fn of(&mut self, signer: Signer) -> &mut Signed {
        let at = self.signers.iter().position(|(known, _)| *known == signer).unwrap_or(self.signers.len());
        if at == self.signers.len() {
            self.signers.push((signer, Signed::default()));
        }
        &mut self.signers[at].1
    }

    #[inline(never)]
    fn locate(&self, Evidence { code, items: [earlier, later] }: Evidence) -> Fork {
        let file = self.ends.partition_point(|end| *end <= earlier);
        Fork { code, file, items: [earlier - self.start_of(file), later.saturating_sub(self.number(0))] }
    }
}
