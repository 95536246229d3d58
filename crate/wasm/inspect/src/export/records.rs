//! Opens the proven records of an export, judges their authors, and emits them.

use remuda_verify::authors::{Authorship, Binding, Carrier, Envelope, Subject};
use remuda_verify::erasure::signed_order;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::erasure::Order;
use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordKind;
use remuda_wire::verdict::VerifyError;
use remuda_wire::{Bytes32, Canonical};
use serde_json::{json, Value};
use sha2::{Digest, Sha256};

use super::format::{place, Disclosed, Fault};
use super::history::History;
use super::ledger::Entry;
use super::reader::Reader;
use super::subkey;

/// The first byte of a document's update, and of a part of one.
const UPDATE: u8 = 0;
const PART: u8 = 1;

/// The receipt or the checkpoint that proves some records.
#[derive(Clone, Copy, Debug)]
pub struct Batch {
    pub after: StreamPoint,
    pub at_ms: u64,
    /// The date of the stream's batch before this one, or zero if the file lacks it.
    pub follows_ms: u64,
    /// Its records are from before the file's start.
    pub is_archived: bool,
}

impl Reader {
    /// Judges the signer of a lane's snapshot, once the caller has inflated it.
    pub fn judge_snapshot(&mut self, lane_id: Bytes32, payload: &[u8]) -> Option<Authorship> {
        let (receipt, end) = *self.archive.anchors.get(&lane_id)?;
        if let Some((signers, envelope)) = self.signers.as_mut().zip(Envelope::parse(payload)) {
            let count = *self.certificates_before.get(&lane_id)?;
            self.fault = self.fault.or(signers.note_use(envelope.certificate_id, count).err());
        }
        let binding = Binding { lane_id, message_id: Bytes32::ZERO };
        self.judge(&Subject { binding, carrier: Carrier::Snapshot, end, payload }, &receipt.to_bytes())
    }

    /// Takes a proven record. The verifier has checked the order of an erased one.
    pub(super) fn record(&mut self, disclosed: &Disclosed, batch: Batch) -> Result<(), Fault> {
        let history = self.history.as_ref().ok_or(Fault::MALFORMED)?;
        // The signed rights say nothing about a record after the claims.
        Fault::TERMS
            .unless(!self.has_signed_terms() || batch.is_archived || history.coverage.is_claimed(batch.after))?;
        let Disclosed { record, subkey } = disclosed;
        self.tally.has_order_record |= Order::in_record(&record.header, &record.payload).is_some();
        let carried = signed_order(history.header.erasure_key.as_ref(), record);
        let Some(order) = record.payload.order().or(carried.as_ref()) else {
            return self.content(disclosed, batch);
        };
        Fault::MALFORMED.unless(subkey.is_none())?;
        Fault::from(VerifyError::ErasureScope).unless(!order.only_hides())?;
        self.erasures.add(order, history.first_of(order.lane_id));
        self.note_asker(order)?;
        if carried.is_some() {
            self.output.orders.push(StreamPoint::before(record.record_id).next());
        } else {
            self.erased(record, order, batch);
        }
        Ok(())
    }

    /// A file without the certificate is incomplete, so that no exporter can hide who has asked.
    pub(super) fn note_asker(&mut self, order: &Order) -> Result<(), Fault> {
        let Some(id) = order.asker else { return Ok(()) };
        if let Some(signers) = &mut self.signers {
            signers.note_use(id, signers.count())?;
        }
        match self.signers.as_ref().and_then(|signers| signers.user_of(&id)) {
            Some(user) => self.erasures.name_asker(id, user),
            None => self.tally.uncertified += 1,
        }
        Ok(())
    }

    fn erased(&mut self, record: &RecordDelivery, order: &Order, batch: Batch) {
        let (lane_id, message_id) = (record.header.lane_id, record.header.client_message_id);
        let event = json!({
            "type": if batch.is_archived { "archived" } else { "entry" }, "isReadable": false, "erasedAtMs": order.at_ms,
            "lane": lane_id.to_string(), "messageId": message_id.to_string(),
            "place": place(batch.after), "committedAtMs": batch.at_ms, "followsMs": batch.follows_ms,
            "signedAtMs": null,
            "signer": signer_json(None), "editor": signer_json(None),
        });
        self.emit(self.erasures.with_asker(event, order.asker), &[]);
        if batch.is_archived {
            return;
        }
        self.erasures.count_entry(order);
        self.tally.lanes.insert(lane_id);
        self.output.entries.push(Entry {
            lane_id,
            message_id,
            after: StreamPoint::before(record.record_id).next(),
            at_ms: batch.at_ms,
            signed_at_ms: None,
            content: Bytes32::ZERO,
            authorship: None,
            is_excluded: false,
            is_part: false,
            erased_at_ms: Some(order.at_ms),
            erased_later_ms: None,
        });
    }

    /// An archived record belongs to its document, and is no entry.
    fn content(&mut self, Disclosed { record, subkey }: &Disclosed, batch: Batch) -> Result<(), Fault> {
        let History { header, .. } = self.history.as_ref().ok_or(Fault::MALFORMED)?;
        let is_strict = header.terms.is_strict;
        let payload = match subkey {
            Some(key) => Some(subkey::open(key, &record.header, &record.payload).ok_or(VerifyError::Aead)?),
            None => (!header.is_encrypted).then(|| record.payload.to_vec()),
        };
        if record.header.kind != RecordKind::Application {
            return Ok(());
        }
        let payload = payload.as_deref();
        let envelope = payload.and_then(Envelope::parse);
        if let Some((signers, envelope)) = self.signers.as_mut().zip(envelope) {
            signers.note_use(envelope.certificate_id, signers.count())?;
        }
        let content = envelope.map(|it| it.content).or(payload).unwrap_or_default();
        let is_edit = matches!(content, [UPDATE | PART, ..]);

        let binding = Binding { lane_id: record.header.lane_id, message_id: record.header.client_message_id };
        let after = StreamPoint::before(record.record_id).next();
        let mut judge = |carrier, end| self.judge(&Subject { binding, carrier, end, payload: payload? }, &[]);
        let authorship = judge(Carrier::Record, after);
        // A document judges its records at the end of their batch, and does not look for repeats.
        let may_differ = is_edit && (after != batch.after || authorship == Some(Authorship::Repeated));
        let as_edit = if may_differ { judge(Carrier::DocumentRecord, batch.after) } else { authorship.clone() };
        let is_signed = matches!(authorship, Some(Authorship::User(_) | Authorship::Owner));
        let signed_at_ms = envelope.filter(|_| is_signed).and_then(|it| it.signed_at_ms(&binding.message_id));

        let event = json!({
            "type": if batch.is_archived { "archived" } else { "entry" }, "isReadable": payload.is_some(),
            "lane": binding.lane_id.to_string(), "messageId": binding.message_id.to_string(),
            "place": place(batch.after), "committedAtMs": batch.at_ms, "followsMs": batch.follows_ms,
            "signedAtMs": signed_at_ms,
            "signer": signer_json(authorship.as_ref()), "editor": signer_json(as_edit.as_ref()),
        });
        self.emit(event, content);
        if batch.is_archived {
            return Ok(());
        }
        let is_excluded = [&authorship, &as_edit].contains(&&Some(Authorship::Removed))
            || (is_edit && is_strict && as_edit == Some(Authorship::Unsigned));
        let is_uncertified = payload.is_some() && matches!(authorship, None | Some(Authorship::UnknownKey));
        self.tally.sealed += usize::from(payload.is_none());
        self.tally.uncertified += usize::from(is_uncertified);
        self.tally.lanes.insert(binding.lane_id);
        self.output.entries.push(Entry {
            lane_id: binding.lane_id,
            message_id: binding.message_id,
            after,
            at_ms: batch.at_ms,
            signed_at_ms,
            content: Bytes32(Sha256::digest(content).into()),
            authorship: authorship.filter(|_| !is_uncertified),
            is_excluded,
            is_part: content.first() == Some(&PART),
            erased_at_ms: None,
            erased_later_ms: self.later_erasures.date_of_record(record),
        });
        Ok(())
    }

    /// `None` for a signed payload in a file without an authority.
    fn judge(&mut self, subject: &Subject<'_>, receipt: &[u8]) -> Option<Authorship> {
        match &mut self.signers {
            Some(signers) => Some(signers.verifier.judge_anchored(subject, receipt)),
            None => Envelope::parse(subject.payload).is_none().then_some(Authorship::Unsigned),
        }
    }
}

pub fn signer_json(authorship: Option<&Authorship>) -> Value {
    json!({
        "author": authorship.and_then(Authorship::author),
        "authorship": authorship.map_or("unchecked", Authorship::name),
    })
}
