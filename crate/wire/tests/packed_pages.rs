//! Packed pages give the canonical bytes back, and no other input gets past the bounds.

use proptest::prelude::*;
use remuda_testkit::builder::{Provider, Record};
use remuda_wire::frame::{ServerFrame, ServerMessage};
use remuda_wire::packed_pages::{unpack, Packer, VERSION};
use remuda_wire::range::{PageVersion, RangeEnd, RangeEntry, RangePage, StreamPoint, MAX_JOINED_QUERIES};
use remuda_wire::{Bytes32, Canonical, DecodeError, List};

/// A page for each of `lanes` lanes. Each batch has one record, and the lanes take turns.
fn pages(lanes: u32, payloads: impl IntoIterator<Item = Vec<u8>>) -> Vec<RangePage> {
    let mut provider = Provider::new();
    let lanes = provider.lanes(lanes);
    let records = lanes.iter().cycle().zip(payloads).map(|(lane, payload)| Record { lane_id: *lane, payload });
    let batches: Vec<_> = records.map(|record| provider.commit(vec![record])).collect();
    let entry = |frame: Vec<u8>| match ServerFrame::from_bytes(&frame).unwrap().0 {
        ServerMessage::Delivery(record) => RangeEntry::Record(record),
        ServerMessage::Checkpoint(checkpoint) => RangeEntry::Checkpoint(checkpoint),
        other => panic!("{other:?}"),
    };
    let page = |lane: &Bytes32| {
        let entries: Vec<_> = batches.iter().flat_map(|it| it.frames(Bytes32::ZERO, &[*lane])).map(entry).collect();
        RangePage {
            version: PageVersion::of(&entries),
            head: StreamPoint { broker_epoch: 0, next_sequence: 7 },
            backlog: 7,
            has_earlier: true,
            end: RangeEnd::Done,
            entries: List::new(entries).unwrap(),
        }
    };
    lanes.iter().map(page).collect()
}

fn pack(pages: &[RangePage]) -> Vec<u8> {
    let mut packer = Packer::default();
    for page in pages {
        packer.push(Some(page));
    }
    packer.finish()
}

fn different(count: u8, bytes: usize) -> impl Iterator<Item = Vec<u8>> {
    (0..count).map(move |number| vec![number; bytes])
}

#[test]
fn a_record_with_its_own_batch_costs_little_more_than_its_random_bytes() {
    let pages = pages(1, different(100, 50));
    let packed = pack(&pages);
    assert_eq!(unpack(&packed), Ok(vec![pages[0].to_bytes()]));
    // A payload, a message id, a root and a signature.
    let random = 50 + 32 + 32 + 64;
    assert!(packed.len() < 100 * (random + 80), "{}", packed.len());
}

#[test]
fn the_pages_of_many_lanes_have_each_signature_once() {
    let pages = pages(5, different(20, 50));
    let packed = pack(&pages);
    assert_eq!(unpack(&packed), Ok(pages.iter().map(RangePage::to_bytes).collect()));
    let Some(RangeEntry::Checkpoint(last)) = pages[0].entries.last() else { panic!("no checkpoint") };
    assert_eq!(packed.windows(64).filter(|bytes| **bytes == last.receipt.signature.0).count(), 1);
}

#[test]
fn the_size_does_not_tell_whether_payloads_are_alike() {
    let packed = pack(&pages(1, vec![vec![7; 200]; 10]));
    assert_eq!(packed.windows(200).filter(|bytes| **bytes == [7; 200]).count(), 10);
}

#[test]
fn a_refused_query_has_no_bytes() {
    let page = pages(1, different(2, 5)).remove(0);
    let mut packer = Packer::default();
    packer.push(None);
    packer.push(Some(&page));
    assert_eq!(packer.unpacked_bytes(), page.to_bytes().len());
    assert_eq!(unpack(&packer.finish()), Ok(vec![Vec::new(), page.to_bytes()]));
}

#[test]
fn an_answer_cannot_unpack_to_more_than_its_bounds() {
    let too_many_pages = [vec![VERSION], vec![0; MAX_JOINED_QUERIES + 1]].concat();
    assert_eq!(unpack(&too_many_pages), Err(DecodeError::LengthOverBound));

    let megabyte = [0x80, 0x80, 0x40];
    let given = [&[0][..], &megabyte, &[0], &megabyte, &vec![9; 1 << 20], &[0]].concat();
    let repeated = [&[0][..], &megabyte, &megabyte, &[0, 0]].concat();
    let answer = |repeats: u8| [vec![VERSION, 1 + repeats], given.clone(), repeated.repeat(repeats.into())].concat();
    assert_eq!(unpack(&answer(3)).map(|pages| pages[0].len()), Ok(4 << 20));
    assert_eq!(unpack(&answer(100)), Err(DecodeError::LengthOverBound));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn a_damaged_answer_is_refused_or_stays_small(at in any::<prop::sample::Index>(), mask in 1..=u8::MAX) {
        let mut packed = pack(&pages(2, different(3, 10)));
        let whole = unpack(&packed);
        let at = at.index(packed.len());
        prop_assert_ne!(&unpack(&packed[..at]), &whole);
        packed[at] ^= mask;
        let unpacked_bytes: usize = unpack(&packed).iter().flatten().map(Vec::len).sum();
        prop_assert!(unpacked_bytes < 100_000);
    }
}
