//! Selects the frames of an export from range pages. It does no I/O, and verifies nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use remuda_verify::authors::Envelope;
use remuda_verify::secret::SecretBytes;
use remuda_wire::audit::HeldObject;
use remuda_wire::bound::MAX_BATCH_RECORDS;
use remuda_wire::claim::{HeadClaim, MAX_HEADER_LANES};
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, RangeQuery, RangeStart, StreamPoint};
use remuda_wire::record::RecordKind;
use remuda_wire::verdict::{AdmissionRefused, ProtocolViolation};
use remuda_wire::{Canonical, VersionOne, Writer};
use serde_json::json;
use wasm_bindgen::prelude::wasm_bindgen;

use super::format::{scope_of, Boundary, Chain, Disclosed, Fault, Header, Tag};
use super::subkey::disclose;

const PAGE_BYTES: u32 = 512 << 10;
/// The provider does not serve the history that it has claimed.
const WITHHELD: Fault = Fault("client/history-withheld");

/// An export in progress. Its methods throw the code of a fault.
#[wasm_bindgen]
#[derive(Debug)]
pub struct ExportWriter {
    header: Header,
    keys: BTreeMap<u64, SecretBytes>,
    /// The chains without a claim.
    unclaimed: Vec<Chain>,
    /// The claimed end of each chain that is still being read.
    open: BTreeMap<Chain, StreamPoint>,
    /// `None` after the last page.
    next: Option<RangeStart>,
    /// The last object of each chain before the period. `None` once the period has begun.
    starts: Option<BTreeMap<Chain, HeldObject>>,
    ends: Vec<HeldObject>,
    /// Entries that wait for the checkpoint that dates them.
    undated: Vec<RangeEntry>,
    selected: Vec<RangeEntry>,
    signers: BTreeSet<String>,
    output: Vec<u8>,
}

#[wasm_bindgen]
impl ExportWriter {
    /// `header` is the JSON of the header frame, which the caller writes.
    #[wasm_bindgen(constructor)]
    pub fn new(header: &str) -> Result<Self, Fault> {
        let header = serde_json::from_str(header).ok().as_ref().and_then(Header::parse).ok_or(Fault::MALFORMED)?;
        let (unclaimed, next, starts) = (header.chains(), Some(RangeStart::First), Some(BTreeMap::new()));
        let (keys, open, ends, undated, selected, signers, output) = Default::default();
        Ok(Self { header, keys, unclaimed, open, next, starts, ends, undated, selected, signers, output })
    }

    /// Whether the next query only asks for a claim.
    #[wasm_bindgen(js_name = needsClaim)]
    pub fn needs_claim(&self) -> bool {
        !self.unclaimed.is_empty()
    }

    /// The next `RangeQuery`, if one is needed.
    pub fn query(&self) -> Option<Vec<u8>> {
        let (scope, start) = (self.header.scope.clone(), self.next.clone()?);
        let (scope, until, max_bytes) = if self.needs_claim() {
            let lanes = self.unclaimed.iter().flatten().take(MAX_HEADER_LANES).copied().collect();
            (scope_of(lanes).unwrap_or(scope), None, 0)
        } else {
            (scope, self.open.values().max().copied(), PAGE_BYTES)
        };
        Some(RangeQuery { version: VersionOne, scope, start, until, max_bytes }.to_bytes())
    }

    /// Takes the claim that answers the query.
    pub fn claim(&mut self, bytes: &[u8]) -> Result<(), Fault> {
        let (claim, before) = (HeadClaim::from_bytes(bytes)?, self.unclaimed.len());
        self.open.extend(self.header.heads(&claim));
        self.unclaimed.retain(|chain| !self.open.contains_key(chain));
        self.write(Tag::Claim, &claim);
        WITHHELD.unless(self.unclaimed.len() < before)
    }

    /// Takes the page that answers the query.
    pub fn page(&mut self, bytes: &[u8]) -> Result<(), Fault> {
        let RangePage { entries, end, .. } = RangePage::from_bytes(bytes)?;
        WITHHELD.unless(!entries.is_empty() || end == RangeEnd::Done)?;
        for entry in entries.into_vec() {
            self.entry(entry)?;
        }
        let point = |broker_epoch, next_sequence| Some(StreamPoint { broker_epoch, next_sequence });
        let next = match end {
            RangeEnd::Done => None,
            RangeEnd::More(next) => Some(next),
            RangeEnd::Floor(HeldObject::FastRetentionAnchor(it)) => point(it.broker_epoch, it.first_retained_sequence),
            RangeEnd::Floor(HeldObject::StandardRetentionAnchor(it)) => point(0, it.first_retained_sequence),
            _ => return Err(WITHHELD),
        };
        if let (Some(RangeStart::Continue(last)), Some(next)) = (&self.next, next) {
            WITHHELD.unless(next > *last)?;
        }
        self.next = next.filter(|next| self.open.values().any(|head| next < head)).map(RangeStart::Continue);
        if self.next.is_none() {
            self.select();
        }
        Ok(())
    }

    /// The generations of the data keys that the next [`Self::frames`] lacks.
    #[wasm_bindgen(js_name = missingKeys)]
    pub fn missing_keys(&self) -> Vec<u64> {
        let generations = self.selected.iter().filter_map(|entry| match entry {
            RangeEntry::Record(it) if it.header.kind == RecordKind::Application => {
                Some(it.header.encryption_generation)
            }
            _ => None,
        });
        let missing = generations.filter(|it| self.header.is_encrypted && !self.keys.contains_key(it));
        missing.collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Adds a data key, and erases `key`.
    #[wasm_bindgen(js_name = addKey)]
    pub fn add_key(&mut self, generation: u64, key: &mut [u8]) -> Result<(), Fault> {
        Fault::MALFORMED.unless(key.len() == 32)?;
        self.keys.insert(generation, SecretBytes::filled(|secret| secret.copy_from_slice(key)));
        key.fill(0);
        Ok(())
    }

    /// Takes the frames that are ready.
    pub fn frames(&mut self) -> Vec<u8> {
        for entry in take(&mut self.selected) {
            match entry {
                RangeEntry::Record(record) => {
                    let key = self.keys.get(&record.header.encryption_generation);
                    let (subkey, plaintext) = key.and_then(|key| disclose(key, &record)).unzip();
                    let envelope = Envelope::parse(plaintext.as_deref().unwrap_or(&record.payload));
                    self.signers.extend(envelope.map(|it| hex::encode(it.certificate_id)));
                    self.write(Tag::Record, &Disclosed { record, subkey });
                }
                RangeEntry::Checkpoint(frame) => self.write(Tag::Checkpoint, &frame),
                RangeEntry::Transition(transition) => self.write(Tag::Transition, &transition),
                _ => {}
            }
        }
        if self.next.is_none() {
            take(&mut self.ends).iter().for_each(|end| self.write(Tag::End, end));
        }
        take(&mut self.output)
    }

    /// Takes the ids of the certificates that those frames name, as JSON.
    pub fn signers(&mut self) -> String {
        json!(take(&mut self.signers)).to_string()
    }
}

impl ExportWriter {
    fn entry(&mut self, entry: RangeEntry) -> Result<(), Fault> {
        let dated: Option<HeldObject> = match &entry {
            _ if self.open.is_empty() => return Ok(()),
            RangeEntry::Record(record) => record.append_receipt.map(Into::into),
            RangeEntry::Checkpoint(frame) => Some(frame.receipt.into()),
            RangeEntry::Transition(_) => None,
            RangeEntry::Predecessor(object) => {
                let starts = self.starts.as_mut().ok_or(Fault("expired"))?;
                starts.extend(self.header.boundary(object).map(|it| (it.chain, *object)));
                self.undated.clear();
                return Ok(());
            }
            RangeEntry::Link(_) | RangeEntry::Skip(_) => return Ok(()),
        };
        self.undated.push(entry);
        let Some(object) = dated else {
            // Transitions wait beside the records of a batch.
            let fits = u64::try_from(self.undated.len()).is_ok_and(|count| count <= 2 * MAX_BATCH_RECORDS);
            return Fault::from(AdmissionRefused::BatchTooLarge).unless(fits);
        };
        let Boundary { chain, after, at_ms } =
            self.header.boundary(&object).ok_or(ProtocolViolation::OutOfScopeRecord)?;
        if self.open.get(&chain).is_none_or(|head| after > *head) {
            self.undated.clear();
        } else if let Some(starts) = self.starts.as_mut().filter(|_| at_ms < self.header.from_ms) {
            starts.insert(chain, object);
            self.undated.clear();
        } else {
            if at_ms >= self.header.to_ms {
                self.undated.retain(|entry| matches!(entry, RangeEntry::Transition(_)));
                self.open.remove(&chain);
                self.ends.push(object);
            }
            self.select();
        }
        Ok(())
    }

    /// Begins the period if it has not begun, and selects the entries that wait.
    fn select(&mut self) {
        self.starts.take().unwrap_or_default().values().for_each(|start| self.write(Tag::Start, start));
        self.selected.append(&mut self.undated);
    }

    fn write(&mut self, tag: Tag, body: &impl Canonical) {
        let (mut head, body) = (Writer::new(), body.to_bytes());
        tag.encode(&mut head);
        head.length(body.len());
        self.output.extend(head.into_bytes());
        self.output.extend(body);
    }
}
