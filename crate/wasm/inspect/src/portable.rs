//! Evidence on its own: the head of a file, and the two signed objects that contradict each other.

use remuda_verify::audit::audit;
use remuda_verify::authentic::{Authority, KeySource, OneKey};
use remuda_verify::evidence::contradiction;
use remuda_verify::signature::PublicKey;
use remuda_verify::trusted_chain::TrustedChain;
use remuda_wire::audit::{AuditHead, AuditItem, HeldObject};
use remuda_wire::checkpoint::CheckpointFrame;
use remuda_wire::frame::{ServerFrame, ServerMessage};
use remuda_wire::range::{RangeEnd, RangeEntry, RangePage, StreamPoint};
use remuda_wire::{Bytes, Bytes32, Canonical, List, Reader};

use crate::objects::provider_objects;

/// How many items such a file has.
const ITEMS: u32 = 2;

/// The head of a file with only the chain reads that an audit uses.
fn usable(head: &[u8]) -> Option<AuditHead> {
    let mut reader = Reader::new(head);
    let mut head = AuditHead::read(&mut reader);
    reader.result().ok()?;
    let mut chain = TrustedChain::new(head.context.clone(), head.stream_id);
    let mut reads = head.chain.into_vec();
    reads.retain(|read| chain.add(read.clone()).is_ok() && read.stream.is_some());
    head.chain = List::new(reads).ok()?;
    Some(head)
}

/// A head may go on with the count of items, as in a file. The result has the chain reads that its two objects need.
pub(crate) fn portable_evidence(heads: [&[u8]; 2], a: &[u8], b: &[u8]) -> Option<Vec<u8>> {
    let (mut head, other) = (usable(heads[0])?, usable(heads[1])?);
    let reads = [&head.chain[..], &other.chain[..]].concat();
    let first = reads.first()?;
    let items = [AuditItem::from_bytes(a).ok()?, AuditItem::from_bytes(b).ok()?];
    if items.iter().any(|item| matches!(item, AuditItem::Claim(_))) {
        head.chain = List::new(vec![first.clone()]).ok()?;
        let [a, b] = items.map(without_payloads);
        let file = [head.to_bytes(), ITEMS.to_be_bytes().to_vec(), a?.to_bytes(), b?.to_bytes()].concat();
        return (!audit(&file).evidence.is_empty()).then_some(file);
    }
    let keys = OneKey(PublicKey::from_signing_key(&first.stream.as_ref()?.provider_signing_key));
    let authority = Authority::<dyn KeySource> { context: &head.context, stream_id: &head.stream_id, keys: &keys };
    let authentic = |object: HeldObject| authority.authenticate_held(object).ok();
    let [left, right] = items.map(|item| provider_objects(&item).into_iter().filter_map(authentic).collect::<Vec<_>>());
    let pairs = left.iter().flat_map(|left| right.iter().map(move |right| (left, right)));
    let (left, right) = pairs.into_iter().find(|(left, right)| contradiction(left, right).is_some())?;
    let read_of = |object: &HeldObject| {
        reads.iter().find(|read| read.view == *object.signed().served_at()).unwrap_or(first).clone()
    };
    let mut needed = vec![read_of(left), read_of(right)];
    needed.dedup();
    head.chain = List::new(needed).ok()?;
    let mut file = head.to_bytes();
    file.extend(ITEMS.to_be_bytes());
    for object in [left, right] {
        file.extend(AuditItem::Held((**object).clone()).to_bytes());
    }
    Some(file)
}

/// A claim as it is. The receipts and lane proofs of any other item, as a page.
fn without_payloads(item: AuditItem) -> Option<AuditItem> {
    let entries = match item {
        AuditItem::Claim(_) => return Some(item),
        AuditItem::Page(bytes) => RangePage::from_bytes(&bytes).ok()?.entries.into_vec(),
        AuditItem::ServerFrame(ref bytes) => match ServerFrame::from_bytes(bytes).ok()?.0 {
            ServerMessage::Checkpoint(frame) => vec![RangeEntry::Checkpoint(frame)],
            _ => provider_objects(&item).into_iter().filter_map(entry).collect(),
        },
        _ => provider_objects(&item).into_iter().filter_map(entry).collect(),
    };
    let signed = entries.into_iter().filter_map(|entry| match entry {
        RangeEntry::Record(record) => record.append_receipt.map(RangeEntry::Link),
        entry => Some(entry),
    });
    let (head, end, entries) = (StreamPoint::START, RangeEnd::Done, List::new(signed.collect()).ok()?);
    let page = RangePage {
        version: remuda_wire::range::PageVersion::of(&entries),
        head,
        backlog: 0,
        has_earlier: false,
        end,
        entries,
    };
    Some(AuditItem::Page(Bytes::new(page.to_bytes()).ok()?))
}

fn entry(object: HeldObject) -> Option<RangeEntry> {
    match object {
        HeldObject::AppendReceipt(receipt) => Some(RangeEntry::Link(receipt)),
        HeldObject::CheckpointReceipt(receipt) => Some(RangeEntry::Checkpoint(CheckpointFrame {
            subscription_id: Bytes32::ZERO,
            receipt,
            lanes: List::EMPTY,
        })),
        _ => None,
    }
}
