//! Range pages without their repetitions (`spec/RANGE-READS.md`).
//!
//! Most bytes of an entry equal those of an earlier one, or follow from them. Each entry is therefore written as its
//! difference from a model. Unpacking gives the canonical bytes, which are verified as if they had been sent.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::checkpoint::CheckpointReceipt;
use crate::delivery::RecordDelivery;
use crate::error::DecodeError;
use crate::preimage::{fast_record_digest, lane_leaf_digest};
use crate::range::{
    RangeEntry, RangePage, MAX_ENCODED_PAGE_BYTES, MAX_JOINED_QUERIES, MAX_PAGE_BYTES, MAX_PAGE_ENTRIES,
};
use crate::reader::Reader;
use crate::record::RecordId;
use crate::{Bytes32, Canonical, Signed, Writer};

/// The `Accept` header of a reader that can unpack.
pub const MEDIA_TYPE: &str = "application/vnd.remuda.packed-pages";
/// The first byte. A plain page starts with 1 or 2.
pub const VERSION: u8 = 3;
/// An answer ends with the page that reaches [`MAX_PAGE_BYTES`].
#[allow(clippy::as_conversions, reason = "a constant that fits")]
const MAX_UNPACKED_BYTES: usize = MAX_PAGE_BYTES as usize + MAX_ENCODED_PAGE_BYTES;

// The number of a piece's model. A higher one names an earlier checkpoint of the answer.
const RECORD: usize = 0;
const PAGE_HEAD: usize = 1;
const OTHER_ENTRY: usize = 2;
const NEXT_CHECKPOINT: usize = 3;

/// A checkpoint entry has its tag and a subscription id before the receipt.
const RECEIPT_AT: usize = 1 + 32;
const CHECKPOINT_FRONT_BYTES: usize = RECEIPT_AT + CheckpointReceipt::MIN_BYTES;
/// The list's count, a lane id and an option's tag precede the first proof's `lane_sub_root`.
const SUB_ROOT_AT: usize = 4 + 32 + 1;
/// A shorter match costs more than its bytes.
const SHORTEST_MATCH: usize = 3;

/// An entry or the head of a page. Its fields keep their offsets within each part.
#[derive(Clone, Debug, Default)]
struct Piece {
    /// A record through its payload, a checkpoint through its receipt, or all of any other piece.
    front: Vec<u8>,
    back: Vec<u8>,
}

/// The writer and the reader keep the same models.
#[derive(Debug, Default)]
struct Models {
    /// The last piece with each model before [`NEXT_CHECKPOINT`].
    latest: [Piece; NEXT_CHECKPOINT],
    /// The front of each piece that had [`NEXT_CHECKPOINT`].
    receipts: Vec<Vec<u8>>,
    checkpoint: Piece,
    records_since_checkpoint: usize,
}

impl Models {
    fn get(&self, number: usize) -> Option<Piece> {
        let Some(known) = number.checked_sub(NEXT_CHECKPOINT) else { return self.latest.get(number).cloned() };
        let mut model = self.checkpoint.clone();
        let last = model.front.get(RECEIPT_AT..).and_then(|bytes| CheckpointReceipt::from_bytes(bytes).ok());
        if let Some(known) = known.checked_sub(1) {
            model.front.clone_from(self.receipts.get(known)?);
        } else if let Some(last) = &last {
            model.front.truncate(RECEIPT_AT);
            model.front.extend(successor(last).to_bytes());
        }
        let sub_root = model.back.get_mut(SUB_ROOT_AT..SUB_ROOT_AT + 32);
        if let Some((sub_root, leaf)) = sub_root.zip(last.and_then(|last| self.lone_leaf(&last))) {
            sub_root.copy_from_slice(&leaf.0);
        }
        Some(model)
    }

    /// The leaf of the only record since the last checkpoint. It is also the root of its lane.
    fn lone_leaf(&self, last: &CheckpointReceipt) -> Option<Bytes32> {
        let Piece { front, back } = self.latest.get(RECORD).filter(|_| self.records_since_checkpoint == 1)?;
        let record = RecordDelivery::from_bytes(&[front.get(1..)?, back].concat()).ok()?;
        let RecordId::Fast(id) = &record.record_id else { return None };
        Some(lane_leaf_digest(&fast_record_digest(&last.context, id, &record.header, &record.payload.hash())))
    }

    fn note(&mut self, number: usize, piece: Piece) {
        if let Some(latest) = self.latest.get_mut(number) {
            self.records_since_checkpoint += usize::from(number == RECORD);
            *latest = piece;
            return;
        }
        if number == NEXT_CHECKPOINT {
            self.receipts.push(piece.front.clone());
        }
        self.checkpoint = piece;
        self.records_since_checkpoint = 0;
    }
}

/// A guess of the next checkpoint: one of a single record.
fn successor(last: &CheckpointReceipt) -> CheckpointReceipt {
    let next = last.last_sequence.saturating_add(1);
    CheckpointReceipt {
        first_sequence: next,
        last_sequence: next,
        durable_high_water: next,
        previous_checkpoint: last.digest(),
        ..*last
    }
}

/// Writes the pages of one answer.
#[derive(Debug)]
pub struct Packer {
    packed: Writer,
    models: Models,
    /// The model of each checkpoint so far, by its signature.
    checkpoints: BTreeMap<[u8; 64], usize>,
    unpacked_bytes: usize,
}

impl Default for Packer {
    fn default() -> Self {
        let mut packed = Writer::new();
        packed.raw(&[VERSION]);
        Self { packed, models: Models::default(), checkpoints: BTreeMap::new(), unpacked_bytes: 0 }
    }
}

impl Packer {
    /// Adds a page. `None` stands for a refused query, and unpacks to no bytes.
    pub fn push(&mut self, page: Option<&RangePage>) {
        let Some(page) = page else { return write_number(&mut self.packed, 0) };
        write_number(&mut self.packed, 1 + page.entries.len());
        let mut head = Writer::new();
        page.version.encode(&mut head);
        page.head.encode(&mut head);
        page.backlog.encode(&mut head);
        page.has_earlier.encode(&mut head);
        page.end.encode(&mut head);
        head.length(page.entries.len());
        self.write(PAGE_HEAD, Piece { front: head.into_bytes(), back: Vec::new() }, usize::MAX);
        page.entries.iter().for_each(|entry| self.push_entry(entry));
    }

    /// The size of the pages so far, once they are unpacked.
    pub const fn unpacked_bytes(&self) -> usize {
        self.unpacked_bytes
    }

    /// The answer.
    pub fn finish(self) -> Vec<u8> {
        self.packed.into_bytes()
    }

    fn push_entry(&mut self, entry: &RangeEntry) {
        let mut front = entry.to_bytes();
        let (number, front_bytes, compared_bytes) = match entry {
            RangeEntry::Record(record) => {
                let payload_at = 1 + 32 + record.record_id.to_bytes().len() + record.header.to_bytes().len();
                // The size of the answer must not tell whether two payloads are alike. Only their lengths are compared.
                (RECORD, payload_at + record.payload.to_bytes().len(), payload_at + 4)
            }
            RangeEntry::Checkpoint(frame) => {
                let signature = frame.receipt.signature.0;
                let number = self.checkpoints.get(&signature).copied().unwrap_or(NEXT_CHECKPOINT);
                self.checkpoints.entry(signature).or_insert(NEXT_CHECKPOINT + 1 + self.models.receipts.len());
                (number, CHECKPOINT_FRONT_BYTES, usize::MAX)
            }
            _ => (OTHER_ENTRY, front.len(), usize::MAX),
        };
        let back = front.split_off(front_bytes);
        self.write(number, Piece { front, back }, compared_bytes);
    }

    fn write(&mut self, number: usize, piece: Piece, compared_bytes: usize) {
        let mut model = self.models.get(number).unwrap_or_default();
        model.front.truncate(compared_bytes);
        write_number(&mut self.packed, number);
        write_difference(&mut self.packed, &model.front, &piece.front);
        write_difference(&mut self.packed, &model.back, &piece.back);
        self.unpacked_bytes += piece.front.len() + piece.back.len();
        self.models.note(number, piece);
    }
}

/// The canonical bytes of each page of an answer.
///
/// # Errors
/// A [`DecodeError`], also if the pages would exceed their bounds.
pub fn unpack(packed: &[u8]) -> Result<Vec<Vec<u8>>, DecodeError> {
    let mut reader = Reader::new(packed);
    let is_packed = reader.take_prefix(&[VERSION]);
    reader.require(is_packed, DecodeError::UnknownVersion);
    let (mut models, mut pages, mut room) = (Models::default(), Vec::new(), MAX_UNPACKED_BYTES);
    while reader.remaining() > 0 {
        reader.require(pages.len() < MAX_JOINED_QUERIES, DecodeError::LengthOverBound);
        let mut page = Vec::new();
        for _ in 0..read_number(&mut reader, 1 + MAX_PAGE_ENTRIES) {
            let number = read_number(&mut reader, usize::MAX);
            let model = models.get(number).ok_or(DecodeError::UnknownTag)?;
            let front = read_difference(&mut reader, &model.front, &mut room);
            let back = read_difference(&mut reader, &model.back, &mut room);
            reader.require(number < NEXT_CHECKPOINT || front.len() == CHECKPOINT_FRONT_BYTES, DecodeError::Truncated);
            reader.result()?;
            page.extend_from_slice(&front);
            page.extend_from_slice(&back);
            models.note(number, Piece { front, back });
        }
        pages.push(page);
    }
    reader.finish().map(|()| pages)
}

/// The length of `bytes`, and then pairs of runs: one that equals the model at the same offset, and one that is given.
fn write_difference(packed: &mut Writer, model: &[u8], bytes: &[u8]) {
    let matching = |at: usize| bytes.iter().zip(model).skip(at).take_while(|(own, other)| own == other).count();
    write_number(packed, bytes.len());
    let mut at = 0;
    while at < bytes.len() {
        let start = at + matching(at);
        let next_match = (start..bytes.len().min(model.len())).find(|at| matching(*at) >= SHORTEST_MATCH);
        let end = next_match.unwrap_or(bytes.len());
        write_number(packed, start - at);
        write_number(packed, end - start);
        packed.raw(bytes.get(start..end).unwrap_or_default());
        at = end;
    }
}

fn read_difference(reader: &mut Reader<'_>, model: &[u8], room: &mut usize) -> Vec<u8> {
    let length = read_number(reader, *room);
    *room -= length;
    let mut bytes = Vec::with_capacity(length.min(model.len() + reader.remaining()));
    while bytes.len() < length && reader.result().is_ok() {
        let rest = model.get(bytes.len()..length.min(model.len())).unwrap_or_default();
        bytes.extend_from_slice(rest.get(..read_number(reader, rest.len())).unwrap_or_default());
        let given = read_number(reader, length - bytes.len());
        bytes.extend_from_slice(reader.take(given));
    }
    bytes
}

/// Unsigned LEB128.
fn write_number(packed: &mut Writer, mut number: usize) {
    while number >= 0x80 {
        packed.raw(&[number.to_le_bytes()[0] | 0x80]);
        number >>= 7;
    }
    packed.raw(&[number.to_le_bytes()[0]]);
}

/// A number of at most four bytes. It is zero after a failure.
fn read_number(reader: &mut Reader<'_>, bound: usize) -> usize {
    let mut number = 0;
    for shift in [0, 7, 14, 21] {
        let [byte] = reader.array();
        number |= usize::from(byte & 0x7f) << shift;
        if byte < 0x80 && number <= bound {
            return number;
        }
        if byte < 0x80 {
            break;
        }
    }
    reader.fail(DecodeError::LengthOverBound);
    0
}
