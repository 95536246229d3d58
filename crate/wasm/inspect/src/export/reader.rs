//! Reads an export frame by frame, and emits each entry once it is verified.

use std::collections::BTreeSet;
use std::mem::take;

use remuda_verify::authors::{Authorship, Binding, Carrier, Envelope, Subject};
use remuda_verify::erasure::{check_order, signed_order};
use remuda_verify::evidence::AuthenticatedObject;
use remuda_wire::delivery::RecordDelivery;
use remuda_wire::erasure::{Order, Target};
use remuda_wire::range::StreamPoint;
use remuda_wire::record::RecordKind;
use remuda_wire::verdict::VerifyError;
use remuda_wire::{Bytes32, Canonical};
use serde_json::{json, Value};
use sha2::{Digest, Sha256};

use super::archive::Archive;
use super::erasures::Erasures;
use super::format::{place, Boundary, Disclosed, DisclosedSnapshot, Fault, Header, Seal, Tag, MAGIC};
use super::history::History;
use super::ledger::Entry;
use super::signers::Signers;
use super::subkey;
use super::verdict::mismatches;
use crate::authors::bytes;

/// The first byte of a document's update, and of a part of one.
const UPDATE: u8 = 0;
const PART: u8 = 1;

/// Counts of records that decide the verdict.
#[derive(Debug, Default)]
pub struct Tally {
    pub sealed: usize,
    pub uncertified: usize,
    /// A record has the shape of an order. Only the owner's true key shows whether it is one.
    pub has_order_record: bool,
    /// The lanes that have an entry.
    pub lanes: BTreeSet<Bytes32>,
}

/// The results of one chunk of a file.
#[derive(Debug, Default)]
pub struct Output {
    /// Each has the `length` of its part of `contents`.
    pub events: Vec<Value>,
    pub contents: Vec<u8>,
    pub entries: Vec<Entry>,
    /// The point after each record that carries an order.
    pub orders: Vec<StreamPoint>,
    pub signed: Vec<AuthenticatedObject>,
}

/// It stops at the first fault.
#[derive(Debug, Default)]
pub struct Reader {
    pub history: Option<History>,
    pub signers: Option<Signers>,
    /// After the seal: the user who signed it.
    pub seal: Option<Option<String>>,
    pub fault: Option<Fault>,
    pub tally: Tally,
    pub erasures: Erasures,
    /// For an earlier file: the orders of the audited one.
    later_erasures: Erasures,
    /// The trust root.
    pub pins: Value,
    /// The start of a frame that has not arrived whole.
    buffer: Vec<u8>,
    has_magic: bool,
    section: Option<u8>,
    hasher: Sha256,
    claims: Sha256,
    archive: Archive,
    output: Output,
}

impl Reader {
    pub fn trusting(pins: Value) -> Self {
        Self { pins, ..Self::default() }
    }

    /// Reads an earlier file, beside a later one with these orders.
    pub fn before(later_erasures: Erasures) -> Self {
        Self { later_erasures, ..Self::default() }
    }

    /// Takes the next bytes, however they are cut.
    pub fn push(&mut self, chunk: &[u8]) -> Output {
        if self.fault.is_none() {
            let mut buffer = take(&mut self.buffer);
            buffer.extend_from_slice(chunk);
            match self.frames(&buffer) {
                Ok(left) => drop(buffer.drain(..buffer.len() - left)),
                Err(fault) => {
                    self.fault = Some(fault);
                    self.emit(json!({ "type": "fault", "code": fault.0 }), &[]);
                }
            }
            self.buffer = buffer;
        }
        let signed = self.history.as_mut().map(|history| take(&mut history.signed)).unwrap_or_default();
        Output { signed, ..take(&mut self.output) }
    }

    /// The SHA-256 of the file through its last good frame.
    pub fn digest(&self) -> Vec<u8> {
        self.hasher.clone().finalize().to_vec()
    }

    /// Whether the owner has signed the terms, by themselves or with the whole file.
    pub fn has_signed_terms(&self) -> bool {
        self.signers.as_ref().is_some_and(|it| it.challenge.is_some() || self.seal == Some(None))
    }

    /// Judges the signer of a lane's snapshot, once the caller has inflated it.
    pub fn judge_snapshot(&mut self, lane_id: Bytes32, payload: &[u8]) -> Option<Authorship> {
        let (receipt, end) = *self.archive.anchors.get(&lane_id)?;
        let binding = Binding { lane_id, message_id: Bytes32::ZERO };
        self.judge(&Subject { binding, carrier: Carrier::Snapshot, end, payload }, &receipt.to_bytes())
    }

    /// Reads the whole frames, and returns the number of bytes that are left.
    fn frames(&mut self, mut bytes: &[u8]) -> Result<usize, Fault> {
        if !self.has_magic {
            let Some(rest) = bytes.strip_prefix(MAGIC) else {
                return Fault("format").unless(MAGIC.starts_with(bytes)).map(|()| bytes.len());
            };
            self.hasher.update(MAGIC);
            (self.has_magic, bytes) = (true, rest);
        }
        loop {
            Fault::SEAL.unless(self.seal.is_none() || bytes.is_empty())?;
            let Some((head, rest)) = bytes.split_first_chunk::<5>() else { break };
            let (tag, length) = (Tag::from_bytes(&head[..1])?, u32::from_bytes(&head[1..])?);
            let length = usize::try_from(length).ok().filter(|it| *it <= tag.max_bytes()).ok_or(Fault::MALFORMED)?;
            let Some((body, rest)) = rest.split_at_checked(length) else { break };
            self.enter(tag.section().or(self.section))?;
            self.frame(tag, body)?;
            self.hasher.update(head);
            self.hasher.update(body);
            bytes = rest;
        }
        Ok(bytes.len())
    }

    fn enter(&mut self, section: Option<u8>) -> Result<(), Fault> {
        Fault::MALFORMED.unless(section >= self.section)?;
        let ends_claims = self.section <= Tag::Claim.section() && section > Tag::Claim.section();
        self.section = section;
        let challenge = self.signers.as_ref().and_then(|it| it.challenge).filter(|_| ends_claims);
        Fault::TERMS.unless(challenge.is_none_or(|it| self.claims.clone().finalize().starts_with(&it)))
    }

    fn frame(&mut self, tag: Tag, body: &[u8]) -> Result<(), Fault> {
        let json = || serde_json::from_slice::<Value>(body).map_err(|_| Fault::MALFORMED);
        let Some(history) = &mut self.history else {
            return Fault::MALFORMED.unless(tag == Tag::Header).and_then(|()| self.begin(&json()?));
        };
        let mut proven = None;
        match tag {
            Tag::Header => return Err(Fault::MALFORMED),
            Tag::Claim => {
                self.claims.update(body);
                history.claim(Canonical::from_bytes(body)?)?;
            }
            Tag::Start => history.start(Canonical::from_bytes(body)?)?,
            Tag::Record => proven = history.record(Canonical::from_bytes(body)?)?,
            Tag::Checkpoint => proven = Some(history.checkpoint(Canonical::from_bytes(body)?)?),
            Tag::Transition => history.transition(Canonical::from_bytes(body)?)?,
            Tag::End => history.end(Canonical::from_bytes(body)?)?,
            Tag::Snapshot => {
                let snapshot = DisclosedSnapshot::from_bytes(body)?;
                let (content, end) = self.archive.snapshot(history, &snapshot)?;
                let event = json!({
                    "type": "snapshot", "lane": snapshot.lane_id.to_string(), "place": place(end.after),
                    "committedAtMs": end.at_ms, "key": snapshot.file.grant.holder_signing_key.0.to_string(),
                });
                self.emit(event, &content);
            }
            Tag::Archived => proven = Some(self.archive.batch(history, Canonical::from_bytes(body)?)?),
            Tag::Manifest => self.emit(json!({ "type": "manifest" }), body),
            Tag::Chunk => self.emit(json!({ "type": "chunk" }), body),
            Tag::Order => self.file_order(&Order::from_bytes(body)?)?,
            Tag::Certificate => self.signers.as_mut().ok_or(Fault::MALFORMED)?.certificate(&json()?)?,
            Tag::Seal => self.end(&Seal::from_bytes(body)?)?,
        }
        let Some((records, batch)) = proven else { return Ok(()) };
        records.iter().try_for_each(|record| self.record(record, batch, tag == Tag::Archived))
    }

    fn begin(&mut self, json: &Value) -> Result<(), Fault> {
        let mut header = Header::parse(json).ok_or(Fault::MALFORMED)?;
        // Release 0.7.0 wrote no such key, and an exporter could drop it to make an order pass for an entry.
        header.erasure_key = header.erasure_key.or_else(|| bytes(&self.pins["erasureKey"]).map(Bytes32));
        self.signers = header.authority.map(|key| Signers::new(header.stream_id, key, json)).transpose()?;
        let is_trusted = mismatches(&header, &self.pins).is_empty();
        self.emit(json!({ "type": "header", "header": json, "isStrict": header.terms.is_strict }), &[]);
        self.history = Some(History::new(header));
        Fault("trust").unless(is_trusted)
    }

    fn end(&mut self, Seal { digest, exporter }: &Seal) -> Result<(), Fault> {
        Fault::SEAL.unless(self.digest() == digest.0)?;
        self.seal = Some(match (&self.signers, exporter) {
            (Some(signers), Some(exporter)) => signers.sealer(digest, exporter)?,
            (None, None) => None,
            _ => return Err(Fault::SEAL),
        });
        Ok(())
    }

    /// The order of an erased file, whose own record can be in another lane or period.
    fn file_order(&mut self, order: &Order) -> Result<(), Fault> {
        let History { header, .. } = self.history.as_ref().ok_or(Fault::MALFORMED)?;
        Fault::from(VerifyError::StreamMismatch).unless(order.stream_id == header.stream_id)?;
        Fault::from(VerifyError::ErasureScope).unless(matches!(order.target, Target::Files(_)))?;
        check_order(header.erasure_key.as_ref(), order)?;
        self.erasures.add(order, StreamPoint::START);
        Ok(())
    }

    /// Takes a proven record. The verifier has checked the order of an erased one.
    fn record(&mut self, disclosed: &Disclosed, batch: Boundary, is_archived: bool) -> Result<(), Fault> {
        let history = self.history.as_ref().ok_or(Fault::MALFORMED)?;
        // The signed rights say nothing about a record after the claims.
        Fault::TERMS.unless(!self.has_signed_terms() || is_archived || history.coverage.is_claimed(batch.after))?;
        let Disclosed { record, subkey } = disclosed;
        self.tally.has_order_record |= Order::in_record(&record.header, &record.payload).is_some();
        let carried = signed_order(history.header.erasure_key.as_ref(), record);
        let Some(order) = record.payload.order().or(carried.as_ref()) else {
            return self.content(disclosed, batch, is_archived);
        };
        Fault::MALFORMED.unless(subkey.is_none())?;
        self.erasures.add(order, history.first_of(order.lane_id));
        if carried.is_some() {
            self.output.orders.push(StreamPoint::before(record.record_id).next());
        } else {
            self.erased(record, order, batch, is_archived);
        }
        Ok(())
    }

    fn erased(&mut self, record: &RecordDelivery, order: &Order, batch: Boundary, is_archived: bool) {
        let (lane_id, message_id) = (record.header.lane_id, record.header.client_message_id);
        let event = json!({
            "type": if is_archived { "archived" } else { "entry" }, "isReadable": false, "erasedAtMs": order.at_ms,
            "lane": lane_id.to_string(), "messageId": message_id.to_string(),
            "place": place(batch.after), "committedAtMs": batch.at_ms, "signedAtMs": null,
            "signer": signer_json(None), "editor": signer_json(None),
        });
        self.emit(event, &[]);
        if is_archived {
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
    fn content(
        &mut self,
        Disclosed { record, subkey }: &Disclosed,
        batch: Boundary,
        is_archived: bool,
    ) -> Result<(), Fault> {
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
            "type": if is_archived { "archived" } else { "entry" }, "isReadable": payload.is_some(),
            "lane": binding.lane_id.to_string(), "messageId": binding.message_id.to_string(),
            "place": place(batch.after), "committedAtMs": batch.at_ms, "signedAtMs": signed_at_ms,
            "signer": signer_json(authorship.as_ref()), "editor": signer_json(as_edit.as_ref()),
        });
        self.emit(event, content);
        if is_archived {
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

    fn emit(&mut self, mut event: Value, content: &[u8]) {
        event["length"] = content.len().into();
        self.output.events.push(event);
        self.output.contents.extend_from_slice(content);
    }
}

pub fn signer_json(authorship: Option<&Authorship>) -> Value {
    json!({
        "author": authorship.and_then(Authorship::author),
        "authorship": authorship.map_or("unchecked", Authorship::name),
    })
}
