//! Finds signed objects that contradict each other, and then the files that have them.

use remuda_verify::evidence::{AuthenticatedObject, EvidencePool};
use remuda_wire::verdict::Contradiction;
use remuda_wire::Bytes32;

use crate::export::format::Header;
use crate::export::ledger::Ledger;

#[derive(Debug, Default)]
pub struct Forks {
    /// One for each stream and provider key.
    pools: Vec<(Header, EvidencePool)>,
    /// By an object's number in its pool.
    digests: Vec<Bytes32>,
    found: Vec<(Contradiction, [Bytes32; 2])>,
}

impl Forks {
    /// Adds objects that the provider of `header` has signed.
    pub fn add(&mut self, header: &Header, objects: &[AuthenticatedObject]) {
        let known = self.pools.iter().position(|(other, _)| other.has_signer_of(header));
        let index = known.unwrap_or_else(|| {
            self.pools.push((header.clone(), EvidencePool::new()));
            self.pools.len() - 1
        });
        let (_, pool) = &mut self.pools[index];
        for object in objects {
            let digest = object.digest();
            let contradicted = pool.insert(self.digests.len(), object);
            self.digests.push(digest);
            self.found.extend(contradicted.into_iter().map(|(code, other)| (code, [digest, self.digests[other]])));
        }
    }

    /// Several files can have one object, so the order in which they were read does not choose the pair.
    pub fn between(&self, one: &Ledger, other: &Ledger) -> Option<Contradiction> {
        let is_between = |[a, b]: &[Bytes32; 2]| (one.has(a) && other.has(b)) || (one.has(b) && other.has(a));
        self.found.iter().find(|(_, digests)| is_between(digests)).map(|(code, _)| *code)
    }
}
