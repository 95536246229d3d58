//! Stores that the authors' signatures in a block of items were valid, so that a reload judges only their rights again.
//!
//! The stored value is a digest of everything that those signatures cover. Other records under the same numbers have
//! another digest, and are checked.

use std::ops::Range;
use std::rc::Rc;

use remuda_position::PositionKey;
use remuda_verify::authors::Envelope;
use remuda_wire::preimage::keccak256;
use remuda_wire::{Bytes32, Writer};
use wasm_bindgen_futures::spawn_local;

use super::ReadItem;
use crate::authors::{AuthorChecker, Case};
use crate::{Client, Failure};

const BLOCK_ITEMS: u64 = 64;
const VALID: &[u8] = b"valid/";

pub struct Block {
    index: u64,
    cases: Range<usize>,
    digest: Bytes32,
}

/// The blocks of which `items` has every item. `numbers` are those of the `cases`.
pub fn whole_blocks(items: &[ReadItem], numbers: &[u64], cases: &[Case<'_>], authority: &Bytes32) -> Vec<Block> {
    let index_of = |number: u64| number.saturating_sub(1) / BLOCK_ITEMS;
    let mut blocks = Vec::new();
    let mut end = 0;
    for run in numbers.chunk_by(|a, b| index_of(*a) == index_of(*b)) {
        let (index, start) = (index_of(run[0]), end);
        end += run.len();
        let has = |number: u64| items.iter().any(|item| item.number == number);
        if !has(index * BLOCK_ITEMS + 1) || !has((index + 1) * BLOCK_ITEMS) {
            continue;
        }
        let mut signed = Writer::new();
        signed.raw(&authority.0);
        for Case { subject, .. } in &cases[start..end] {
            signed.raw([subject.binding.lane_id.0, subject.binding.message_id.0].as_flattened());
            signed.length(subject.payload.len());
            signed.raw(subject.payload);
        }
        blocks.push(Block { index, cases: start..end, digest: keccak256(signed.as_slice()) });
    }
    blocks
}

impl Client {
    /// Marks the signatures of the stored blocks as valid. Returns the other blocks.
    pub(super) async fn trust_valid_blocks(
        &self,
        key: PositionKey,
        blocks: Vec<Block>,
        cases: &mut [Case<'_>],
    ) -> Result<Vec<Block>, Failure> {
        let Some(database) = self.store.database().filter(|_| !blocks.is_empty()) else { return Ok(Vec::new()) };
        let keys: Vec<_> = blocks.iter().map(|block| row_key(key, block)).collect();
        let mut unknown = Vec::new();
        for (block, stored) in blocks.into_iter().zip(database.cached(&keys).await?) {
            if stored.is_some_and(|digest| digest == block.digest.0) {
                cases[block.cases].iter_mut().for_each(|case| case.is_signature_valid = true);
            } else {
                unknown.push(block);
            }
        }
        Ok(unknown)
    }

    /// The reader does not wait for the write.
    pub(super) fn store_valid_blocks(
        &self,
        key: PositionKey,
        blocks: &[Block],
        cases: &[Case<'_>],
        authors: &Rc<AuthorChecker>,
    ) {
        let has_no_doubt = |case: &Case<'_>| case.is_signature_valid || Envelope::parse(case.subject.payload).is_none();
        let valid = blocks.iter().filter(|block| cases[block.cases.clone()].iter().all(has_no_doubt));
        let rows: Vec<_> = valid.map(|block| (row_key(key, block), block.digest.0.to_vec())).collect();
        if rows.is_empty() {
            return;
        }
        let (store, authors) = (Rc::clone(&self.store), Rc::clone(authors));
        spawn_local(async move {
            let Some(database) = store.database() else { return };
            if let Err(error) = database.cache(&rows).await {
                authors.endpoint().report(error.into());
            }
        });
    }

    /// Deletes the digests of a subscription whose items were deleted.
    #[doc(hidden)]
    pub async fn forget_valid_blocks(&self, key: PositionKey) -> Result<(), Failure> {
        let Some(database) = self.store.database().filter(|_| self.authors().is_some()) else { return Ok(()) };
        for key in [key, key.earlier()] {
            database.uncache(&[VALID, &key.0 .0].concat()).await?;
        }
        Ok(())
    }
}

fn row_key(key: PositionKey, block: &Block) -> Vec<u8> {
    [VALID, &key.0 .0, &block.index.to_be_bytes()].concat()
}
