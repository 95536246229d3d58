//! Selects the frames of an export from range pages. It does no I/O, and verifies nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use remuda_verify::authors::Envelope;
use remuda_verify::secret::SecretBytes;
use remuda_wire::archive::{HistoryPage, LaneBatch, SnapshotFile};
use remuda_wire::audit::HeldObject;
use remuda_wire::bound::{MAX_BATCH_RECORDS, MAX_PROOF_LANES_PER_SUBSCRIPTION};
use remuda_wire::claim::{HeadClaim, MAX_HEADER_LANES};
use remuda_wire::companion::companion_of;
use remuda_wire::erasure::{Order, Target, MAX_PAGE_ORDERS};
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, RangeQuery, RangeStart, StreamPoint};
use remuda_wire::record::{RecordHeader, RecordKind};
use remuda_wire::verdict::{AdmissionRefused, ProtocolViolation};
use remuda_wire::{Bytes32, Canonical, List, Payload, VersionOne, Writer};
use serde_json::json;
use sha2::{Digest, Sha256};
use wasm_bindgen::prelude::wasm_bindgen;

use super::archive::archived_lane;
use super::earlier::Resumption;
use super::format::{
    lane_id, latest_date_ms, place, scope_of, Boundary, Chain, Disclosed, DisclosedBatch, DisclosedSnapshot, Fault,
    Header, Tag,
};
use super::subkey::disclose;
use super::survey::{dated, Survey};

const PAGE_BYTES: u32 = 512 << 10;
/// The provider does not serve the history that it has claimed.
const WITHHELD: Fault = Fault("client/history-withheld");
/// Records have expired while they were exported.
const EXPIRED: Fault = Fault("expired");
/// The grant does not get the old edits of a document.
const HIDDEN: Fault = Fault("hidden");
/// The lanes and their companions do not fit one range.
const TOO_MANY_LANES: Fault = Fault("too-many-lanes");

/// An export in progress. Its methods throw the code of a fault.
#[wasm_bindgen]
#[derive(Debug)]
pub struct ExportWriter {
    header: Header,
    keys: BTreeMap<u64, SecretBytes>,
    /// The chains without a claim.
    unclaimed: Vec<Chain>,
    /// The unlisted companions that may have a record. Their claims follow those of the chains.
    unasked: Vec<Bytes32>,
    /// The claimed end of each chain that is still being read.
    open: BTreeMap<Chain, StreamPoint>,
    /// `None` after the last page.
    next: Option<RangeStart>,
    /// The last object of each chain before the period. `None` once the period has begun.
    starts: Option<BTreeMap<Chain, HeldObject>>,
    /// The point after a fast stream's start, once it is written.
    start: Option<StreamPoint>,
    ends: Vec<HeldObject>,
    /// The end of each chain in an earlier file. With it, places choose the starts, and dates do not.
    resumed: Option<BTreeMap<Chain, StreamPoint>>,
    claims: Sha256,
    /// A later date is false, so it ends no chain.
    latest_date_ms: u64,
    /// Begins at the first date after the period.
    survey: Option<Survey>,
    /// The page with that date and the start of the next one, until the survey has reached the heads.
    paused: Option<(Vec<RangeEntry>, Option<RangeStart>)>,
    /// Expired batches that wait for their keys.
    archived: Vec<(Bytes32, LaneBatch)>,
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
        let header = Header::from_text(header)?;
        let listed = header.scope.lanes().filter(|_| header.authority.is_some()).unwrap_or_default();
        let unasked = listed.iter().map(companion_of).filter(|it| !header.scope.contains(it)).collect();
        Ok(Self { unasked, ..Self::selecting(header) })
    }

    /// The listed lanes and those of their companions that have a record, as JSON. Call it after the claims.
    pub fn lanes(&self) -> String {
        let listed = self.header.scope.lanes().unwrap_or_default();
        json!(listed.iter().map(ToString::to_string).collect::<Vec<_>>()).to_string()
    }

    /// Begins a prelude for `lanes`, a JSON list of documents. Call it after the last page of the period.
    /// Returns the writer of its records, or nothing if the period starts with the stream.
    pub fn prelude(&self, lanes: &str) -> Result<Option<Self>, Fault> {
        let Some(start) = self.start else { return Ok(None) };
        let lanes: Vec<String> = serde_json::from_str(lanes).map_err(|_| Fault::MALFORMED)?;
        let lanes = lanes.iter().map(|it| lane_id(it)).collect::<Result<_, _>>()?;
        let lanes = List::new(lanes).map_err(|_| Fault::MALFORMED)?;
        let mut writer = Self::selecting(self.header.of_prelude(&lanes)?);
        writer.unclaimed.clear();
        writer.open.insert(None, start);
        writer.write(Tag::Prelude, &lanes);
        Ok(Some(writer))
    }

    /// Starts where an earlier file ends. Call it after the claims. Returns the header's `fromMs`.
    pub fn resume(&mut self, earlier: &mut Resumption) -> Result<Option<u64>, Fault> {
        let starts = earlier.finish()?;
        let boundaries: Vec<_> = starts.values().filter_map(|start| self.header.boundary(start)).collect();
        let Some(last_ms) = boundaries.iter().map(|start| start.at_ms).max() else { return Ok(None) };
        let copied_ms = self.header.terms.copy.as_ref().map_or(0, |copy| copy.at_ms);
        self.header.from_ms = last_ms.saturating_add(1).max(copied_ms);
        self.starts = Some(starts);
        let resumed = self.resumed.insert(boundaries.iter().map(|start| (start.chain, start.after)).collect());
        // A chain that the earlier file lacks is read from the start of the stream.
        if let Some(first) = self.open.keys().map(|chain| resumed.get(chain).copied()).min().flatten() {
            self.next = self.continuation(first);
        }
        if self.next.is_none() {
            self.select();
        }
        Ok(Some(self.header.from_ms))
    }

    /// The value that the owner signs with the terms, in hexadecimal. Call it after the claims.
    pub fn challenge(&self) -> String {
        hex::encode(&self.claims.clone().finalize()[..16])
    }

    /// Whether the next query only asks for a claim.
    #[wasm_bindgen(js_name = needsClaim)]
    pub fn needs_claim(&self) -> bool {
        !self.unclaimed.is_empty() || !self.unasked.is_empty()
    }

    /// The next `RangeQuery`, if one is needed.
    pub fn query(&self) -> Option<Vec<u8>> {
        let (scope, start) = (self.header.scope.clone(), self.next.clone()?);
        let (scope, until, max_bytes) = if self.needs_claim() {
            let lanes = if self.unclaimed.is_empty() {
                self.unasked.iter().take(MAX_HEADER_LANES).copied().collect()
            } else {
                self.unclaimed.iter().flatten().take(MAX_HEADER_LANES).copied().collect()
            };
            (scope_of(lanes).unwrap_or(scope), None, 0)
        } else {
            (scope, self.open.values().max().copied(), PAGE_BYTES)
        };
        Some(RangeQuery { version: VersionOne, scope, start, until, max_bytes }.to_bytes())
    }

    /// Takes the claim that answers the query.
    pub fn claim(&mut self, bytes: &[u8]) -> Result<(), Fault> {
        let (claim, before) = (HeadClaim::from_bytes(bytes)?, self.unclaimed.len() + self.unasked.len());
        if self.unclaimed.is_empty() {
            self.add_companions(&claim)?;
            // The one chain of a fast stream has its claim, and its lane proofs show each companion.
            if self.header.is_fast {
                return WITHHELD.unless(self.unasked.len() < before);
            }
        }
        self.open.extend(self.header.heads(&claim));
        self.unclaimed.retain(|chain| !self.open.contains_key(chain));
        self.claims.update(bytes);
        self.latest_date_ms = self.latest_date_ms.min(latest_date_ms(claim.as_of_ms));
        self.write(Tag::Claim, &claim);
        WITHHELD.unless(self.unclaimed.len() + self.unasked.len() < before)
    }

    /// Takes the page that answers the query.
    pub fn page(&mut self, bytes: &[u8]) -> Result<(), Fault> {
        let RangePage { entries, end, .. } = RangePage::from_bytes(bytes)?;
        WITHHELD.unless(!entries.is_empty() || end == RangeEnd::Done)?;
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
        self.next = next.and_then(|next| self.continuation(next));
        let Some(entries) = self.surveyed(entries.into_vec()) else { return Ok(()) };
        for entry in entries {
            self.entry(entry)?;
        }
        if let Some(RangeStart::Continue(next)) = self.next {
            self.next = self.continuation(next);
        }
        if self.next.is_none() {
            self.select();
        }
        Ok(())
    }

    /// Adds a document's snapshot, and returns its plaintext. It adds none that lacks its key or is after the period.
    pub fn snapshot(&mut self, lane: &str, file: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        let (lane_id, file) = (lane_id(lane)?, SnapshotFile::from_bytes(file)?);
        // The whole period may have expired, so the file's last checkpoint can be later than its end.
        if file.receipt.committed_at_ms >= self.header.to_ms {
            return Ok(None);
        }
        let (subkey, content) = if self.header.is_encrypted {
            let (header, sealed) = archived_lane(&self.header, &lane_id).sealed_content(&file)?;
            let key = self.keys.get(&header.encryption_generation);
            key.and_then(|key| disclose(key, &header, sealed)).unzip()
        } else {
            (None, Some(file.content.to_vec()))
        };
        if content.is_some() {
            self.write(Tag::Snapshot, &DisclosedSnapshot { lane_id, file, subkey });
        }
        Ok(content)
    }

    /// Adds the batches of a history page through the place `floor`. Returns the place to continue after, if any.
    pub fn archive(&mut self, lane: &str, page: &[u8], floor: &str) -> Result<Option<String>, Fault> {
        let mut last = None;
        for batch in HistoryPage::from_bytes(page)?.batches.into_vec() {
            let end = self.header.boundary(&batch.checkpoint.receipt.into()).ok_or(Fault::MALFORMED)?;
            if place(end.after).as_str() > floor || end.at_ms >= self.header.to_ms {
                return Ok(None);
            }
            last = Some(place(end.after));
            self.archived.push((lane_id(lane)?, batch));
        }
        Ok(last)
    }

    /// Adds those orders of a page of the stream's list that name one of `hashes`, which is a JSON list of files.
    /// Returns the id to continue after, if the page is full.
    #[wasm_bindgen(js_name = fileOrders)]
    pub fn file_orders(&mut self, page: &[u8], hashes: &str) -> Result<Option<Vec<u8>>, Fault> {
        let orders = List::<Order, MAX_PAGE_ORDERS>::from_bytes(page)?;
        let hashes: BTreeSet<String> = serde_json::from_str(hashes).map_err(|_| Fault::MALFORMED)?;
        for order in orders.iter() {
            let Target::Files(named) = &order.target else { continue };
            if named.iter().any(|hash| hashes.contains(&hash.to_string())) {
                self.signers.extend(order.asker.map(hex::encode));
                self.write(Tag::Order, order);
            }
        }
        Ok(orders.get(MAX_PAGE_ORDERS - 1).map(|last| last.id().0.to_vec()))
    }

    /// The generations of the data keys that the next [`Self::frames`] lacks.
    #[wasm_bindgen(js_name = missingKeys)]
    pub fn missing_keys(&self) -> Vec<u64> {
        let selected = self.selected.iter().filter_map(|entry| match entry {
            RangeEntry::Record(record) => Some(record),
            _ => None,
        });
        let records = selected.chain(self.archived.iter().flat_map(|(_, batch)| batch.records.iter()));
        let entries =
            records.filter(|it| it.header.kind == RecordKind::Application && it.payload.is_content(&it.header));
        let generations = entries.map(|it| it.header.encryption_generation);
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
    pub fn frames(&mut self) -> Result<Vec<u8>, Fault> {
        for entry in take(&mut self.selected) {
            match entry {
                RangeEntry::Record(record) => {
                    HIDDEN.unless(record.payload.order().is_none_or(|order| !order.only_hides()))?;
                    let subkey = self.subkey(&record.header, &record.payload);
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
        for (lane_id, batch) in take(&mut self.archived) {
            let subkeys = batch.records.iter().map(|it| self.subkey(&it.header, &it.payload)).collect();
            let subkeys = List::new(subkeys).map_err(|_| Fault::MALFORMED)?;
            self.write(Tag::Archived, &DisclosedBatch { lane_id, batch, subkeys });
        }
        Ok(take(&mut self.output))
    }

    /// Takes the ids of the certificates that those frames name, as JSON.
    pub fn signers(&mut self) -> String {
        json!(take(&mut self.signers)).to_string()
    }
}

impl ExportWriter {
    fn selecting(header: Header) -> Self {
        Self {
            unclaimed: header.chains(),
            unasked: Vec::new(),
            header,
            keys: BTreeMap::new(),
            open: BTreeMap::new(),
            next: Some(RangeStart::First),
            starts: Some(BTreeMap::new()),
            start: None,
            ends: Vec::new(),
            resumed: None,
            claims: Sha256::new(),
            latest_date_ms: u64::MAX,
            survey: None,
            paused: None,
            archived: Vec::new(),
            undated: Vec::new(),
            selected: Vec::new(),
            signers: BTreeSet::new(),
            output: Vec::new(),
        }
    }

    /// Selects the companions for which a claim names a record.
    fn add_companions(&mut self, claim: &HeadClaim) -> Result<(), Fault> {
        let mut lanes = self.header.scope.lanes().unwrap_or_default().to_vec();
        let used = claim.lanes.iter().filter(|it| it.head > StreamPoint::START && self.unasked.contains(&it.lane_id));
        lanes.extend(used.map(|it| it.lane_id));
        TOO_MANY_LANES.unless(lanes.len() <= MAX_PROOF_LANES_PER_SUBSCRIPTION)?;
        self.header.scope = scope_of(lanes).ok_or(Fault::MALFORMED)?;
        self.unasked.retain(|lane_id| claim.lanes.iter().all(|it| it.lane_id != *lane_id));
        Ok(())
    }

    fn continuation(&self, next: StreamPoint) -> Option<RangeStart> {
        self.open.values().any(|head| next < *head).then_some(RangeStart::Continue(next))
    }

    /// Holds back the first page with a date after the period, until all later dates are known.
    fn surveyed(&mut self, entries: Vec<RangeEntry>) -> Option<Vec<RangeEntry>> {
        let mut dates = entries.iter().filter_map(|entry| self.header.boundary(&dated(entry)?));
        if self.survey.is_none() && dates.any(|it| it.at_ms >= self.header.to_ms) {
            self.survey.insert(Survey::default()).read(&self.header, &self.undated);
        } else if self.paused.is_none() {
            return Some(entries);
        }
        self.survey.as_mut()?.read(&self.header, &entries);
        self.paused.get_or_insert((entries, self.next.clone()));
        let (entries, next) = self.paused.take_if(|_| self.next.is_none())?;
        self.next = next;
        Some(entries)
    }

    /// Returns the subkey of a record, and notes its signer or the asker of its order.
    fn subkey(&mut self, header: &RecordHeader, payload: &Payload) -> Option<Bytes32> {
        let carried = Order::in_record(header, payload);
        self.signers.extend(payload.order().or(carried.as_ref()).and_then(|order| order.asker).map(hex::encode));
        let key = self.keys.get(&header.encryption_generation);
        let (subkey, plaintext) = key.and_then(|key| disclose(key, header, payload)).unzip();
        let envelope = Envelope::parse(plaintext.as_deref().unwrap_or(payload));
        self.signers.extend(envelope.map(|it| hex::encode(it.certificate_id)));
        subkey
    }

    fn is_in_earlier_file(&self, Boundary { chain, after, .. }: Boundary) -> bool {
        self.resumed.as_ref().and_then(|ends| ends.get(&chain)).is_some_and(|end| after <= *end)
    }

    fn entry(&mut self, entry: RangeEntry) -> Result<(), Fault> {
        let dated = match &entry {
            _ if self.open.is_empty() => return Ok(()),
            RangeEntry::Predecessor(object) => {
                let start = self.header.boundary(object).filter(|it| !self.is_in_earlier_file(*it));
                let is_after_head = start.zip(self.open.get(&None)).is_some_and(|(start, head)| start.after > *head);
                EXPIRED.unless(!is_after_head)?;
                self.starts.as_mut().ok_or(EXPIRED)?.extend(start.map(|it| (it.chain, *object)));
                self.undated.clear();
                return Ok(());
            }
            RangeEntry::Link(_) | RangeEntry::Skip(_) | RangeEntry::Summary(_) | RangeEntry::Jump(_) => return Ok(()),
            entry => dated(entry),
        };
        self.undated.push(entry);
        let Some(object) = dated else {
            // Transitions wait beside the records of a batch.
            let fits = u64::try_from(self.undated.len()).is_ok_and(|count| count <= 2 * MAX_BATCH_RECORDS);
            return Fault::from(AdmissionRefused::BatchTooLarge).unless(fits);
        };
        let boundary = self.header.boundary(&object).ok_or(ProtocolViolation::OutOfScopeRecord)?;
        let Boundary { chain, after, at_ms } = boundary;
        let survey = self.survey.as_ref();
        let is_early = at_ms < self.header.from_ms || survey.is_some_and(|it| it.is_before_period(boundary));
        let is_end = (self.header.to_ms..=self.latest_date_ms).contains(&at_ms)
            && survey.is_some_and(|it| it.is_after_period(boundary));
        if self.open.get(&chain).is_none_or(|head| after > *head) || self.is_in_earlier_file(boundary) {
            self.undated.clear();
        } else if let Some(starts) = self.starts.as_mut().filter(|_| is_early && self.resumed.is_none()) {
            starts.insert(chain, object);
            self.undated.clear();
        } else {
            if is_end {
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
        for start in self.starts.take().unwrap_or_default().into_values() {
            self.start = self.header.boundary(&start).filter(|_| self.header.is_fast).map(|it| it.after);
            self.write(Tag::Start, &start);
        }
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
