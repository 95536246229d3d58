//! Time limits for IndexedDB. A connection can die without an event, and its requests then never end.

use std::cell::Cell;
use std::future::Future;
use std::pin::pin;

use futures_util::future::{select, Either};

use crate::clock::sleep;

const TICK_MS: u64 = 1_000;
/// The limit while no request or commit of this thread ends. A long queue that moves shows that the database is alive.
const LIMIT_TICKS: u32 = 8;
/// The limit in any case, also while a range is being deleted. That is one request, however many rows it covers.
const LONGEST_TICKS: u32 = 120;

thread_local! {
    static DELETIONS: Cell<u32> = const { Cell::new(0) };
    static ANSWERS: Cell<u32> = const { Cell::new(0) };
}

/// Raises every limit of this thread until it is dropped, because other transactions queue behind a deletion.
pub struct Deletion(());

impl Deletion {
    pub fn begin() -> Self {
        DELETIONS.set(DELETIONS.get() + 1);
        Self(())
    }
}

impl Drop for Deletion {
    fn drop(&mut self) {
        DELETIONS.set(DELETIONS.get() - 1);
    }
}

/// Returns `None` if `task` does not end in time.
pub async fn in_time<T>(task: impl Future<Output = T>) -> Option<T> {
    match select(pin!(task), Box::pin(expiry())).await {
        Either::Left((value, _)) => {
            ANSWERS.set(ANSWERS.get().wrapping_add(1));
            Some(value)
        }
        Either::Right(_) => None,
    }
}

/// Counts timers instead of reading a clock, so that a sleep of the device or a busy thread uses up one tick at most.
async fn expiry() {
    let (mut ticks, mut idle_ticks) = (0, 0);
    while ticks < LONGEST_TICKS && idle_ticks < LIMIT_TICKS {
        let answers = ANSWERS.get();
        sleep(TICK_MS).await;
        ticks += 1;
        let is_idle = DELETIONS.get() == 0 && ANSWERS.get() == answers;
        idle_ticks = if is_idle { idle_ticks + 1 } else { 0 };
    }
}
