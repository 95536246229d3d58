//! Copying the heads of open streams to the root. Heads that a crash has kept from it are found at the next opening.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::Result;
use remuda_broker::documents::Place;
use remuda_broker::exchange::{Exchange, LaneHead, LastRecord};
use remuda_broker::signer::random32;
use remuda_store::Transaction;
use remuda_wire::Bytes32;

use super::rows::{
    owner_key, whole, Head, Published, FIRST_GENERATION, GENERATIONS, HEADS, LANE, LAST_ID, ORDERS, PENDING, STREAMS,
};
use crate::registry::{Entry, Registry, Serving};

/// How many streams share a commit.
const STREAMS_PER_COMMIT: usize = 64;
/// The versions of a stream's own pending rows.
const CREATED: u64 = 0;
const DELETED: u64 = 1;

/// How the root's rows relate to an open stream.
#[derive(Clone, Copy, Debug)]
enum Standing {
    /// They have not been compared with the place at which the stream was opened.
    Unchecked,
    /// They lack only the changes in the broker's memory, and include every record through this place.
    /// The number is the stored authorization generation.
    Current(Option<Place>, u64),
    /// Changes were taken from the broker's memory and may not have been stored.
    Behind,
}

/// The state of publishing one open stream.
#[derive(Debug)]
pub(crate) struct Publication {
    opened_at: Option<Place>,
    standing: Mutex<Standing>,
}

impl Publication {
    pub(crate) fn new(exchange: &Exchange) -> Result<Self> {
        Ok(Self { opened_at: exchange.last_place()?, standing: Mutex::new(Standing::Unchecked) })
    }

    fn set(&self, standing: Standing) -> Standing {
        std::mem::replace(&mut *self.standing.lock().unwrap_or_else(PoisonError::into_inner), standing)
    }
}

/// The rows of one stream that have to change.
struct Update {
    id: Bytes32,
    stream: Published,
    is_new: bool,
    generation: u64,
    was_generation: u64,
    heads: Vec<(Bytes32, Head)>,
    orders: BTreeMap<Bytes32, LastRecord>,
}

impl Update {
    fn write(&self, transaction: &Transaction<'_>) {
        let (id, owner) = (self.id, self.stream.owner);
        STREAMS.put(transaction, id, &self.stream);
        if self.generation != self.was_generation {
            GENERATIONS.put(transaction, id, &self.generation);
        }
        if self.is_new {
            PENDING.put(transaction, (owner, whole(id), CREATED), &true);
        }
        for (lane, head) in &self.heads {
            HEADS.put(transaction, (id, *lane), head);
            if let Some(order) = self.orders.get(lane) {
                ORDERS.put(transaction, (id, *lane), order);
            }
            if let Some(before) = head.version.checked_sub(1) {
                PENDING.delete(transaction, (owner, (id, LANE, *lane), before));
            }
            PENDING.put(transaction, (owner, (id, LANE, *lane), head.version), &true);
        }
    }
}

impl Registry {
    /// Stores the changed heads of the streams that are open here. It writes nothing if none has changed.
    ///
    /// # Errors
    /// When the root fails. A stream that fails is left to the next call.
    pub fn publish_heads(&self) -> Result<()> {
        let _one_at_a_time = self.lock_publishing();
        for streams in self.serving().chunks(STREAMS_PER_COMMIT) {
            let mut updates = Vec::new();
            for (id, serving) in streams {
                match self.prepare(*id, serving) {
                    Ok(update) => updates.extend(update.map(|update| (update, Arc::clone(serving)))),
                    Err(error) => tracing::debug!(stream = %id, "its heads will be published later: {error:#}"),
                }
            }
            self.store_updates(&updates)?;
        }
        Ok(())
    }

    /// As [`Self::publish_heads`] for one stream. It also fails when that stream does.
    pub(in crate::registry) fn publish_stream(&self, id: &Bytes32) -> Result<()> {
        let Some(Entry::Serving(serving)) = self.find(id) else { return Ok(()) };
        self.publish_serving(id, &serving)
    }

    /// The same for a stream that is being closed.
    pub(in crate::registry) fn publish_serving(&self, id: &Bytes32, serving: &Arc<Serving>) -> Result<()> {
        let _one_at_a_time = self.lock_publishing();
        let Some(update) = self.prepare(*id, serving)? else { return Ok(()) };
        self.store_updates(&[(update, Arc::clone(serving))])
    }

    /// Makes the owner's log name these streams and all their lanes again.
    pub(super) fn announce(&self, owner: Bytes32, ids: &[Bytes32]) -> Result<()> {
        let version = random32()?.0.iter().take(8).fold(0, |version, byte| version << 8 | u64::from(*byte));
        self.root.write(|transaction| {
            for id in ids {
                PENDING.put(transaction, (owner, whole(*id), version), &true);
            }
            Ok(())
        })
    }

    /// Replaces the heads of a deleted stream by one change.
    pub(in crate::registry) fn publish_deletion(&self, id: &Bytes32) -> Result<()> {
        let _one_at_a_time = self.lock_publishing();
        let Some(stream) = STREAMS.get(&*self.root, *id)?.filter(|it| !it.is_deleted) else { return Ok(()) };
        let heads: Vec<_> = HEADS.range(&*self.root, (*id, Bytes32::ZERO)..=(*id, LAST_ID)).collect::<Result<_>>()?;
        self.root.write(|transaction| {
            for ((_, lane), head) in heads {
                HEADS.delete(transaction, (*id, lane));
                ORDERS.delete(transaction, (*id, lane));
                PENDING.delete(transaction, (stream.owner, (*id, LANE, lane), head.version));
            }
            PENDING.put(transaction, (stream.owner, whole(*id), DELETED), &true);
            GENERATIONS.delete(transaction, *id);
            STREAMS.put(transaction, *id, &Published { is_deleted: true, ..stream });
            Ok(())
        })
    }

    fn lock_publishing(&self) -> MutexGuard<'_, ()> {
        self.publishing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The stream stays [`Standing::Behind`] until the update is stored.
    fn prepare(&self, id: Bytes32, Serving { stream, publication, .. }: &Serving) -> Result<Option<Update>> {
        let (exchange, root) = (&stream.exchange, &*self.root);
        let (known, is_new, was_generation) = match publication.set(Standing::Behind) {
            Standing::Current(through, generation) => (Some(through), false, generation),
            standing => {
                let stored = STREAMS.get(root, id)?.map(|it| it.through);
                let is_current = matches!(standing, Standing::Unchecked) && stored == Some(publication.opened_at);
                (
                    stored.filter(|_| is_current),
                    stored.is_none(),
                    GENERATIONS.get(root, id)?.unwrap_or(FIRST_GENERATION),
                )
            }
        };
        // This is read before the lanes, so that they include it.
        let before = known.map_or_else(|| exchange.last_place(), Ok)?;
        let (taken, mut heads) = (exchange.take_heads(known.is_none())?, Vec::new());
        for (lane, head) in taken.lanes {
            let stored = HEADS.get(root, (id, lane))?;
            let earlier = stored.as_ref().filter(|_| !taken.erased.contains(&lane));
            let last = head.last.or(earlier.and_then(|it| it.head.last.clone()));
            let head = LaneHead { last, ..head };
            // A reader has opened a document that nobody has written.
            let is_empty = known.is_some() && stored.is_none() && head.last.is_none() && !head.is_deleted;
            if taken.orders.contains_key(&lane) || !is_empty && stored.as_ref().is_none_or(|it| it.head != head) {
                heads.push((lane, Head { head, version: stored.map_or(0, |it| it.version + 1) }));
            }
        }
        let through = taken.through.max(before);
        let generation = exchange.env.chain.records().stream.authorization_generation;
        if heads.is_empty() && known == Some(through) && generation == was_generation {
            publication.set(Standing::Current(through, generation));
            return Ok(None);
        }
        let owner = owner_key(&exchange.env.chain.records().stream.owner);
        Ok(Some(Update {
            id,
            stream: Published { owner, through, is_deleted: false },
            is_new,
            generation,
            was_generation,
            heads,
            orders: taken.orders,
        }))
    }

    fn store_updates(&self, updates: &[(Update, Arc<Serving>)]) -> Result<()> {
        if updates.is_empty() {
            return Ok(());
        }
        self.root.write(|transaction| {
            for (update, _) in updates {
                update.write(transaction);
            }
            anyhow::Ok(())
        })?;
        for (update, serving) in updates {
            serving.publication.set(Standing::Current(update.stream.through, update.generation));
        }
        Ok(())
    }
}
