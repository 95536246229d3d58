//! The commits that this process has seen. They reveal a database that went back, as after an asynchronous promotion.

use std::collections::HashMap;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex};

use remuda_store::Result;

use crate::mutex::lock;
use crate::pool::{Pool, TIMEOUT};

const COMPARE: &str = "
    SELECT name FROM unnest($1::text[], $2::bigint[], $3::bigint[], $4::bigint[]) AS seen (name, id, fence, commits)
    WHERE remuda_compare(name, id, fence, commits)";
/// How many stores one statement compares.
const BATCH: usize = 500;

/// One store, as of this process's latest lease.
#[derive(Debug)]
pub(crate) struct Seen {
    pub store: i64,
    pub fence: i64,
    /// The number of the last commit that the database has acknowledged.
    pub commits: AtomicI64,
}

/// By the store's name.
#[derive(Debug, Default)]
pub(crate) struct Witness(Mutex<HashMap<String, Arc<Seen>>>);

impl Witness {
    pub fn remember(&self, name: &str, seen: &Arc<Seen>) {
        lock(&self.0).insert(name.to_owned(), Arc::clone(seen));
    }

    pub fn seen(&self, name: &str) -> Option<Arc<Seen>> {
        lock(&self.0).get(name).cloned()
    }

    /// Records a loss in the database if the store lacks a commit that this process has seen.
    pub fn compare(&self, pool: &Pool, name: &str) -> Result<()> {
        self.seen(name).map_or(Ok(()), |seen| self.compare_batch(pool, &[(name.to_owned(), seen)]))
    }

    /// The same for every store that this process has opened.
    pub fn compare_all(&self, pool: &Pool) -> Result<()> {
        let mut all: Vec<_> = lock(&self.0).clone().into_iter().collect();
        // Processes then lock rows in the same order.
        all.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
        all.chunks(BATCH).try_for_each(|batch| self.compare_batch(pool, batch))
    }

    fn compare_batch(&self, pool: &Pool, batch: &[(String, Arc<Seen>)]) -> Result<()> {
        let names: Vec<_> = batch.iter().map(|(name, _)| name).collect();
        let column = |field: fn(&Seen) -> i64| batch.iter().map(|(_, seen)| field(seen)).collect::<Vec<_>>();
        let (stores, fences) = (column(|seen| seen.store), column(|seen| seen.fence));
        let commits = column(|seen| seen.commits.load(Ordering::SeqCst));
        for lost in pool.query(COMPARE, &[&names, &stores, &fences, &commits], TIMEOUT)? {
            // The database knows it now.
            lock(&self.0).remove(lost.get::<_, &str>(0));
        }
        Ok(())
    }
}
