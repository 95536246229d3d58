//! Where an audit's objects come from: the trusted chain, and the pool that every authentic one enters.

use alloc::vec::Vec;
use core::mem::take;

use remuda_wire::audit::HeldObject;
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::claim::HeadClaim;
use remuda_wire::context::SigningContext;
use remuda_wire::key_batch::KeyBatchReceipt;
use remuda_wire::range::StreamPoint;
use remuda_wire::verdict::VerifyError;
use remuda_wire::Bytes32;

use super::claims::{ClaimPool, Record, Statement};
use super::comparison::Signer;
use super::report::Evidence;
use super::subscription::LaneRecord;
use super::{AuditDetails, AuditOptions, Comparison};
use crate::authentic::{Authority, KeySource, OneKey, Verified};
use crate::evidence::{evident, AuthenticatedObject, EvidencePool, Evident};
use crate::signature::PublicKey;
use crate::sorted::SortedMap;
use crate::trusted_chain::TrustedChain;

/// Chain, keys, pool and what the pool found.
#[derive(Debug)]
pub(super) struct Provenance {
    pub context: SigningContext,
    pub stream_id: Bytes32,
    pub chain: TrustedChain,
    /// The key that signs erasure orders, if the auditor has it.
    pub authority_key: Option<Bytes32>,
    pub pool: EvidencePool,
    pub claims: ClaimPool,
    pub evidence: Vec<Evidence>,
    pub signatures: usize,
    pub details: AuditDetails,
    pub comparison: Comparison,
    /// The root that the current item's lane proofs fold to, if it was precomputed.
    pub lane_map_root: Option<Bytes32>,
}

impl Provenance {
    pub fn new(context: SigningContext, stream_id: Bytes32, options: AuditOptions) -> Self {
        let mut chain = TrustedChain::new(context.clone(), stream_id);
        if options.confirms_key {
            chain.resolve_unread(options.provider_key.as_ref().and_then(PublicKey::from_signing_key));
        }
        Self {
            chain,
            authority_key: options.authority,
            details: AuditDetails::default(),
            comparison: options.comparison,
            context,
            stream_id,
            pool: EvidencePool::new(),
            claims: ClaimPool::default(),
            evidence: Vec::new(),
            signatures: 0,
            lane_map_root: None,
        }
    }

    const fn authority(&self) -> Authority<'_, dyn KeySource> {
        Authority { context: &self.context, stream_id: &self.stream_id, keys: &self.chain }
    }

    /// Authenticates an object of `item`; whatever its chain says later, it is in the pool.
    ///
    /// # Errors
    /// As [`Authority::authenticate`].
    pub fn authenticate<T: Evident + Clone>(&mut self, item: usize, object: &T) -> Result<Verified<T>, VerifyError> {
        let object = self.authority().authenticate(object.clone())?;
        self.keep(item, &*object, object.digest());
        Ok(object)
    }

    /// A key-batch receipt is of a stream when either of its stream ids is.
    ///
    /// # Errors
    /// As [`Authority::authenticate`].
    pub fn authenticate_key_batch(&mut self, item: usize, receipt: &KeyBatchReceipt) -> Result<(), VerifyError> {
        self.authenticate_held(item, HeldObject::KeyBatchReceipt(receipt.clone())).map(|_| ())
    }

    /// Authenticates a held object by its kind.
    ///
    /// # Errors
    /// As [`Authority::authenticate`].
    pub fn authenticate_held(&mut self, item: usize, object: HeldObject) -> Result<AuthenticatedObject, VerifyError> {
        let object = self.authority().authenticate_held(object)?;
        self.keep(item, evident(&object), object.digest());
        Ok(object)
    }

    /// Authenticates a held item. One without a chain read fails, but can still prove a fork under the stream's key.
    pub fn hold(&mut self, item: usize, object: HeldObject) -> Result<(), VerifyError> {
        let judged = self.authenticate_held(item, object);
        let signed = judged.or_else(|_| self.with_one_key(|authority| authority.authenticate_held(object)));
        if let Ok(signed) = signed {
            self.compare(item, evident(&signed), signed.digest());
        }
        judged.map(drop)
    }

    /// Authenticates an object of a range page. A recorder reads no chain record for those.
    pub fn hold_at_any_view(&mut self, item: usize, object: HeldObject) -> Result<AuthenticatedObject, VerifyError> {
        let object = self.with_one_key(|authority| authority.authenticate_held(object))?;
        self.keep(item, evident(&object), object.digest());
        Ok(object)
    }

    /// Authenticates a claim, and compares it with the signed records.
    pub fn claim(&mut self, item: usize, claim: HeadClaim) -> Result<Verified<HeadClaim>, VerifyError> {
        let claim = self.with_one_key(|authority| authority.authenticate(claim))?;
        self.state(item, Statement::Claim(&claim));
        Ok(claim)
    }

    /// Notes records that a checkpoint has proven, in ascending order within each lane.
    #[inline(never)]
    pub fn batch_records(&mut self, item: usize, receipt: &CheckpointReceipt, records: &[LaneRecord]) {
        let mut lanes = SortedMap::new();
        for &(lane, next_sequence) in records.iter().rev() {
            let at = StreamPoint { broker_epoch: receipt.broker_epoch, next_sequence };
            let (time_ms, is_inner) = (receipt.committed_at_ms, lanes.insert(lane, ()).is_some());
            self.state(item, Statement::Record(Record { lane: Some(lane), at, time_ms, is_inner }));
        }
    }

    /// Judges the claims once the file has ended.
    pub fn conclude(&mut self) {
        let all = take(&mut self.evidence).into_iter().chain(self.claims.convict());
        let sorted: SortedMap<_, _> = all.enumerate().map(|(number, it)| ((it.items[1], number), it)).collect();
        self.evidence = sorted.iter().map(|(_, evidence)| *evidence).collect();
        if let Some(signer) = self.signer() {
            self.details.forks.extend(self.comparison.conclude(signer, &self.details.continuity));
        }
    }

    /// A stream has one provider key for all its life.
    fn with_one_key<T>(&self, check: impl FnOnce(Authority<'_, dyn KeySource>) -> T) -> T {
        let keys = OneKey(self.chain.provider_key().cloned());
        check(Authority { context: &self.context, stream_id: &self.stream_id, keys: &keys })
    }

    #[inline(never)]
    fn state(&mut self, item: usize, statement: Statement<'_>) {
        self.claims.add(item, statement);
        if let Some(signer) = self.signer().filter(|_| self.comparison.spans_files()) {
            self.comparison.state(signer, item, statement);
        }
    }

    fn compare(&mut self, item: usize, object: &dyn Evident, digest: Bytes32) {
        if let Some(signer) = self.signer() {
            self.details.forks.extend(self.comparison.insert(signer, item, object, digest));
        }
    }

    fn signer(&self) -> Option<Signer> {
        Some((self.context.clone(), self.stream_id, self.chain.provider_key()?.bytes()))
    }

    /// Puts an object that is already authentic into the pool.
    pub fn keep(&mut self, item: usize, object: &dyn Evident, digest: Bytes32) {
        let found = self.pool.insert_evident(item, object, digest);
        self.details.has_unread_views |= self.chain.at(object.served_at()).is_none();
        if self.comparison.spans_files() {
            self.compare(item, object, digest);
        }
        self.signatures += 1;
        self.evidence.extend(found.into_iter().map(|(code, earlier)| Evidence { code, items: [earlier, item] }));
        if let Some((lane, at, time_ms)) = object.record() {
            self.state(item, Statement::Record(Record { lane, at, time_ms, is_inner: false }));
        }
        if let Some(checkpoint) = object.resumes() {
            self.details.continuity.transition(digest, checkpoint);
        }
    }
}
