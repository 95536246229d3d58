//! The snapshots and the archived batches that stand for the expired records of documents.

use std::collections::BTreeMap;

use remuda_verify::archive::ArchivedLane;
use remuda_wire::checkpoint::CheckpointReceipt;
use remuda_wire::range::StreamPoint;
use remuda_wire::verdict::VerifyError;
use remuda_wire::{Bytes32, Signed};

use super::coverage::Span;
use super::format::{Boundary, Disclosed, DisclosedBatch, DisclosedSnapshot, Fault, Header};
use super::history::{History, Proven};
use super::subkey;

#[derive(Debug, Default)]
pub struct Archive {
    /// The checkpoint of each lane's snapshot.
    pub anchors: BTreeMap<Bytes32, (CheckpointReceipt, StreamPoint)>,
    reached: BTreeMap<Bytes32, StreamPoint>,
}

impl Archive {
    /// Returns the snapshot's plaintext, which may be compressed.
    pub fn snapshot(&mut self, history: &History, given: &DisclosedSnapshot) -> Result<(Vec<u8>, Boundary), Fault> {
        let DisclosedSnapshot { lane_id, file, subkey } = given;
        Fault::MALFORMED.unless(!self.reached.contains_key(lane_id))?;
        let (span, end) = self.advance(history, lane_id, file.receipt)?;
        let lane = archived_lane(&history.header, lane_id);
        // An auditor has no admin key to check the grant with. The signature inside the content names the signer.
        let publisher = file.grant_covers(lane_id).then_some(file.grant.holder_signing_key);
        lane.verify_snapshot(file, publisher, &history.key)?;
        let is_in_history = end.after < span.first() || history.checkpoints.contains(&file.receipt.digest());
        Fault::from(VerifyError::SnapshotAnchor).unless(is_in_history)?;
        Fault::MALFORMED.unless(subkey.is_some() == lane.encrypted)?;
        self.anchors.insert(*lane_id, (file.receipt, end.after));
        let Some(key) = subkey else { return Ok((file.content.to_vec(), end)) };
        let (header, sealed) = lane.sealed_content(file)?;
        Ok((subkey::open(key, &header, sealed).ok_or(VerifyError::Aead)?, end))
    }

    pub fn batch(&mut self, history: &History, given: DisclosedBatch) -> Result<Proven, Fault> {
        let DisclosedBatch { lane_id, batch, subkeys } = given;
        let (span, end) = self.advance(history, &lane_id, batch.checkpoint.receipt)?;
        Fault::MALFORMED.unless(end.after <= span.first() && subkeys.len() == batch.records.len())?;
        archived_lane(&history.header, &lane_id).verify_batches(std::slice::from_ref(&batch), &history.key, |_| ())?;
        let records = batch.records.into_vec().into_iter().zip(subkeys.into_vec());
        Ok((records.map(|(record, subkey)| Disclosed { record, subkey }).collect(), end))
    }

    fn advance(
        &mut self,
        history: &History,
        lane_id: &Bytes32,
        receipt: CheckpointReceipt,
    ) -> Result<(Span, Boundary), Fault> {
        let History { header, coverage, .. } = history;
        // A member's word must never replace the records of a complete file.
        Fault::MALFORMED.unless(!coverage.has_start() && header.scope.contains(lane_id))?;
        let (span, end) = coverage.spans.get(&None).zip(header.boundary(&receipt.into())).ok_or(Fault::MALFORMED)?;
        Fault::MALFORMED.unless(self.reached.insert(*lane_id, end.after) < Some(end.after))?;
        Ok((*span, end))
    }
}

pub const fn archived_lane<'a>(header: &'a Header, lane_id: &'a Bytes32) -> ArchivedLane<'a> {
    ArchivedLane {
        context: &header.context,
        stream_id: &header.stream_id,
        lane_id,
        encrypted: header.is_encrypted,
        authority: header.erasure_key,
    }
}
