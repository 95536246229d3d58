//! When the storage is rewritten, so that no free page keeps erased or deleted data.
//!
//! A rewrite copies the whole stream. A large stream therefore gets one for all the erasures of a period.

use std::sync::PoisonError;

use anyhow::Result;

use super::Exchange;
use crate::erasure::MUST_REWRITE;
use crate::table::Cell;

const REWRITTEN_AT: Cell<u64> = Cell::new("rewritten-at");
/// A stream up to this size is rewritten before an erasure is answered.
const SMALL_BYTES: u64 = 16 << 20;
/// The shortest time between the rewrites of a larger stream.
const PAUSE_MS: u64 = 1_800_000;
/// The stated time for a larger stream: the pause, and as long again for the copy.
const WITHIN_MS: u64 = 2 * PAUSE_MS;

impl Exchange {
    /// Returns the time by which the storage has no remains. `None` if it may keep them for ever.
    pub(super) fn rewrite_if_small(&self) -> Result<Option<u64>> {
        let store = &*self.env.store;
        if store.keeps_remains()? {
            return Ok(None);
        }
        if MUST_REWRITE.get(store)?.is_some() {
            if store.stored_bytes()? > SMALL_BYTES {
                return Ok(Some(self.env.now_ms() + WITHIN_MS));
            }
            self.rewrite()?;
        }
        Ok(Some(self.env.now_ms()))
    }

    /// When maintenance must next rewrite the storage. `None` if it has no remains.
    pub(super) fn rewrite_due_ms(&self) -> Result<Option<u64>> {
        let (store, now_ms) = (&*self.env.store, self.env.now_ms());
        if MUST_REWRITE.get(store)?.is_none() {
            return Ok(None);
        }
        if store.stored_bytes()? <= SMALL_BYTES {
            return Ok(Some(now_ms));
        }
        // A time in the future is from before a step of the clock.
        let last_ms = REWRITTEN_AT.get(store)?.filter(|at_ms| *at_ms <= now_ms);
        Ok(Some(last_ms.map_or(now_ms, |at_ms| at_ms + PAUSE_MS)))
    }

    pub(super) fn rewrite_if_due(&self) -> Result<()> {
        match self.rewrite_due_ms()? {
            Some(due_ms) if due_ms <= self.env.now_ms() => self.rewrite(),
            _ => Ok(()),
        }
    }

    pub(super) fn rewrite(&self) -> Result<()> {
        let _one_at_a_time = self.rewriting.lock().unwrap_or_else(PoisonError::into_inner);
        let store = &*self.env.store;
        if MUST_REWRITE.get(store)?.is_none() {
            return Ok(());
        }
        // An erasure during the copy sets the value again, because the copy may have its payload.
        store.write(|transaction| {
            MUST_REWRITE.put(transaction, &false);
            anyhow::Ok(())
        })?;
        store.erase()?;
        store.write(|transaction| {
            REWRITTEN_AT.put(transaction, &self.env.now_ms());
            if MUST_REWRITE.get(transaction)? == Some(false) {
                MUST_REWRITE.delete(transaction);
            }
            Ok(())
        })
    }
}
