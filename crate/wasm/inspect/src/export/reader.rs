//! Reads an export frame by frame, and emits each entry once it is verified.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use remuda_verify::erasure::check_order;
use remuda_verify::evidence::AuthenticatedObject;
use remuda_wire::erasure::{Order, Target};
use remuda_wire::range::StreamPoint;
use remuda_wire::verdict::VerifyError;
use remuda_wire::{Bytes32, Canonical};
use serde_json::{json, Value};
use sha2::{Digest, Sha256};

use super::archive::Archive;
use super::damage::{final_seal, Damage, MAX_SEAL_FRAME_BYTES};
use super::erasures::Erasures;
use super::format::{place, DisclosedSnapshot, Fault, Header, Seal, Tag, MAGIC};
use super::history::History;
use super::ledger::Entry;
use super::prelude::Preludes;
use super::records::Batch;
use super::signers::Signers;
use super::verdict::mismatches;
use crate::authors::bytes;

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

/// After the first fault it only hashes the bytes, to compare them with the seal.
#[derive(Debug, Default)]
pub struct Reader {
    pub history: Option<History>,
    pub signers: Option<Signers>,
    /// After the seal: the user who signed it.
    pub seal: Option<Option<String>>,
    pub fault: Option<Fault>,
    pub tally: Tally,
    pub erasures: Erasures,
    pub preludes: Preludes,
    /// For an earlier file: the orders of the later ones.
    pub(super) later_erasures: Erasures,
    pub(super) archive: Archive,
    /// The number of certificates before each lane's snapshot.
    pub(super) certificates_before: BTreeMap<Bytes32, usize>,
    pub(super) output: Output,
    /// The trust root.
    pub pins: Value,
    /// The start of a frame that has not arrived whole.
    buffer: Vec<u8>,
    has_magic: bool,
    section: Option<u8>,
    hasher: Sha256,
    claims: Sha256,
}

impl Reader {
    pub fn trusting(pins: Value) -> Self {
        Self { pins, ..Self::default() }
    }

    /// Reads an earlier file, beside later ones with these orders.
    pub fn before(later_erasures: Erasures) -> Self {
        Self { later_erasures, ..Self::default() }
    }

    /// Takes the next bytes, however they are cut.
    pub fn push(&mut self, chunk: &[u8]) -> Output {
        let mut buffer = take(&mut self.buffer);
        buffer.extend_from_slice(chunk);
        let mut rest = buffer.as_slice();
        if self.fault.is_none() {
            if let Err(fault) = self.frames(&mut rest) {
                self.fault = Some(fault);
                self.emit(json!({ "type": "fault", "code": fault.0 }), &[]);
            }
        }
        if self.fault.is_some() {
            let (skipped, last) = rest.split_at(rest.len().saturating_sub(MAX_SEAL_FRAME_BYTES));
            self.hasher.update(skipped);
            rest = last;
        }
        buffer.drain(..buffer.len() - rest.len());
        self.buffer = buffer;
        let signed = self.history.as_mut().map(|history| take(&mut history.signed)).unwrap_or_default();
        Output { signed, ..take(&mut self.output) }
    }

    /// The SHA-256 of the frames so far, unless there is a fault.
    pub fn digest(&self) -> Vec<u8> {
        self.hasher.clone().finalize().to_vec()
    }

    /// Whether the owner has signed the terms, by themselves or with the whole file.
    pub fn has_signed_terms(&self) -> bool {
        self.signers.as_ref().is_some_and(|it| it.challenge.is_some() || self.seal == Some(None))
    }

    /// Whether the header and the claims have been read.
    pub fn is_past_claims(&self) -> bool {
        self.section > Tag::Claim.section()
    }

    /// Call it after the last byte. A failed check names its own cause only if the file is as it was sealed.
    pub fn damage(&self) -> Option<Damage> {
        let last_frame = final_seal(&self.buffer).filter(|_| self.seal.is_none());
        let is_as_sealed = match &last_frame {
            Some((before, seal)) => *self.hasher.clone().chain_update(before).finalize() == seal.digest.0,
            None => self.seal.is_some() && self.buffer.is_empty(),
        };
        match self.fault {
            Some(fault) if is_as_sealed => Some(Damage::Failed(fault)),
            // Cutting a file does not change its header.
            Some(Fault::TRUST) if self.is_cut() => Some(Damage::Failed(Fault::TRUST)),
            None if self.is_cut() => Some(Damage::Cut),
            None if is_as_sealed && last_frame.is_none() => None,
            // The length of a frame hides the seal.
            None if is_as_sealed => Some(Damage::Failed(Fault::MALFORMED)),
            _ => Some(Damage::Failed(Fault::SEAL)),
        }
    }

    /// Whether the reader has not reached a seal, and the last bytes are none either.
    pub fn is_cut(&self) -> bool {
        self.seal.is_none() && final_seal(&self.buffer).is_none()
    }

    /// Reads the whole frames, and advances `bytes` past each good one.
    fn frames(&mut self, bytes: &mut &[u8]) -> Result<(), Fault> {
        if !self.has_magic {
            let Some(rest) = bytes.strip_prefix(MAGIC) else {
                return Fault::FORMAT.unless(MAGIC.starts_with(bytes));
            };
            self.hasher.update(MAGIC);
            (self.has_magic, *bytes) = (true, rest);
        }
        loop {
            Fault::SEAL.unless(self.seal.is_none() || bytes.is_empty())?;
            let Some((head, rest)) = bytes.split_first_chunk::<5>() else { return Ok(()) };
            let (tag, length) = (Tag::from_bytes(&head[..1])?, u32::from_bytes(&head[1..])?);
            let length = usize::try_from(length).ok().filter(|it| *it <= tag.max_bytes()).ok_or(Fault::MALFORMED)?;
            let Some((body, rest)) = rest.split_at_checked(length) else { return Ok(()) };
            if !self.preludes.enter(tag)? {
                self.enter(tag.section().or(self.section))?;
            }
            self.frame(tag, body)?;
            self.hasher.update(head);
            self.hasher.update(body);
            *bytes = rest;
        }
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
        let Some(period) = &mut self.history else {
            return Fault::MALFORMED.unless(tag == Tag::Header).and_then(|()| self.begin(&json()?));
        };
        if tag == Tag::Prelude {
            return self.preludes.begin(period, &Canonical::from_bytes(body)?);
        }
        let prelude = self.preludes.current();
        let is_archived = prelude.is_some() || tag == Tag::Archived;
        let history = prelude.unwrap_or(period);
        let follows_ms = if tag == Tag::Archived { 0 } else { history.last_ms };
        let mut proven = None;
        match tag {
            Tag::Header | Tag::Prelude => return Err(Fault::MALFORMED),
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
                self.certificates_before.insert(snapshot.lane_id, self.signers.as_ref().map_or(0, Signers::count));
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
        let Some((records, end)) = proven else { return Ok(()) };
        let batch = Batch { after: end.after, at_ms: end.at_ms, follows_ms, is_archived };
        records.iter().try_for_each(|record| self.record(record, batch))
    }

    fn begin(&mut self, json: &Value) -> Result<(), Fault> {
        let mut header = Header::parse(json).ok_or(Fault::MALFORMED)?;
        // Release 0.7.0 wrote no such key, and an exporter could drop it to make an order pass for an entry.
        header.erasure_key = header.erasure_key.or_else(|| bytes(&self.pins["erasureKey"]).map(Bytes32));
        self.signers = header.authority.map(|key| Signers::new(header.stream_id, key, json)).transpose()?;
        let is_trusted = mismatches(&header, &self.pins).is_empty();
        self.emit(json!({ "type": "header", "header": json, "isStrict": header.terms.is_strict }), &[]);
        self.history = Some(History::new(header));
        Fault::TRUST.unless(is_trusted)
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
        self.note_asker(order)
    }

    pub(super) fn emit(&mut self, mut event: Value, content: &[u8]) {
        event["length"] = content.len().into();
        self.output.events.push(event);
        self.output.contents.extend_from_slice(content);
    }
}
