//! Concurrent chain reads for the frames that wait.
//!
//! Each receipt is checked under the key at its own block. Reading one block at a time would cost a round trip per block.

use alloc::vec::Vec;

use super::{Engine, Output};
use crate::work::Work;

/// Blocks to look ahead. The key book holds four times as many, so a read is not evicted before its frame is applied.
const WINDOW: usize = 64;

impl Engine {
    /// Starts a read for each of the next blocks that is neither known nor being read.
    ///
    /// A read that fails before its frame is next is not reported. It is repeated, and reported when the frame needs it.
    pub(super) fn read_ahead(&mut self) {
        let mut views = Vec::new();
        for view in self.work.iter().flat_map(Work::served_at) {
            if views.len() == WINDOW {
                break;
            }
            if !views.iter().rev().any(|seen| *seen == view) {
                views.push(view);
            }
        }
        for view in views {
            if !self.keys.knows(view) && !self.reading.contains(view) {
                self.reading.push(view.clone());
                self.outputs.push_back(Output::ReadChain { view: Some(view.clone()) });
            }
        }
    }
}
