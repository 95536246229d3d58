//! The writes that any tab may make to an outbox. Each is one transaction, and needs no fence.

use alloc::vec::Vec;

use remuda_wire::request::AppendRequest;
use remuda_wire::Canonical;

use super::hold::{Action, Barriers, Decided, Decision, HeldEntry, Hold, Holds, PageId};
use super::rows::{Address, Rows, Transaction};
use super::{AppendFailure, AppendOrder, OutboxEntry, OutboxHead, OutboxState, HEAD};
use crate::{CheckpointEnd, StoreError};

/// An append on its way into an outbox.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct NewEntry {
    /// The sealed request.
    pub request: AppendRequest,
    /// Whether it keeps its place in its lane.
    pub order: AppendOrder,
    /// A confirmed page passes [`Hold::Behind`]. A client that cannot release held entries passes `None`, and overtakes them.
    pub hold: Option<Hold>,
    /// Present for an imported append that can never be sent.
    pub failure: Option<AppendFailure>,
    /// Whether the owner will send it at once. It is then stored as sent, unless it is held.
    pub is_cleared: bool,
    /// The [`OutboxEntry::after`] of an entry that is stored as sent.
    pub after: Option<CheckpointEnd>,
}

impl NewEntry {
    /// An append that is never held.
    pub const fn new(request: AppendRequest, order: AppendOrder) -> Self {
        Self { request, order, hold: None, failure: None, is_cleared: false, after: None }
    }
}

/// Where an append has entered an outbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Added {
    /// The entry's number.
    pub number: u64,
    /// Whether the entry is held.
    pub is_held: bool,
    /// Whether the entry is stored as sent.
    pub is_sent: bool,
}

impl Address {
    /// Adds the appends in their order. Only ordinary entries have a limit, which gives [`StoreError::OutboxFull`].
    ///
    /// # Errors
    /// [`StoreError`]: nothing was added.
    pub async fn add(
        &self,
        rows: impl Transaction,
        appends: Vec<NewEntry>,
    ) -> Result<Vec<Result<Added, StoreError>>, StoreError> {
        let may_hold = appends.iter().any(|append| append.hold.is_some());
        let (outbox, mut holds) = if may_hold { self.current(&rows).await? } else { (self.clone(), Holds::default()) };
        let mut head = outbox.head(&rows).await?;
        let (mut results, mut ordinary) = (Vec::new(), Vec::new());
        for NewEntry { request, order, hold, failure, is_cleared, after } in appends {
            let hold = match hold.unwrap_or(Hold::Behind) {
                Hold::Behind if outbox != *self => Hold::Moved,
                other => other,
            };
            let number = head.next_number()?;
            let state = failure.map_or(OutboxState::Queued, OutboxState::Failed);
            let mut new = HeldEntry { hold, entry: OutboxEntry { order, number, state, request, after: None } };
            let is_held = holds.barriers.holds(&new, outbox.stream_id);
            let is_sent = is_cleared && !is_held && !new.entry.state.is_ended();
            if is_sent {
                (new.entry.state, new.entry.after) = (OutboxState::Sent, after);
            }
            if is_held {
                rows.put(&outbox.held_key(number), &new.to_bytes())?;
            } else if head.open(&new.entry) {
                ordinary.push(new.entry);
            } else {
                results.push(Err(StoreError::OutboxFull));
                continue;
            }
            head.last_number = number;
            results.push(Ok(Added { number, is_held, is_sent }));
        }
        outbox.put_entries(&rows, &ordinary)?;
        if holds.barriers.entries > 0 {
            outbox.put_holds(&rows, &holds)?;
        }
        outbox.put_head(&rows, &head)?;
        rows.commit().await?;
        Ok(results)
    }

    /// Applies decisions, which must ascend by number. Every entry that then waits for nothing becomes an ordinary one.
    ///
    /// Those do not count towards the outbox's limit, so that a long backlog refuses no new append.
    ///
    /// # Errors
    /// [`StoreError`]: nothing has changed.
    pub async fn decide(&self, rows: impl Transaction, decisions: Vec<Decision>) -> Result<Decided, StoreError> {
        let (outbox, mut holds) = self.current(&rows).await?;
        let mut decisions = decisions.into_iter().peekable();
        let mut decided = Decided::default();
        holds.barriers = Barriers::NONE;
        for mut held in outbox.held_entries(&rows, HEAD, usize::MAX).await? {
            let number = held.entry.number;
            while decisions.next_if(|it| it.number < number).is_some() {}
            let message_id = held.entry.request.client_message_id;
            let decision = decisions.next_if(|it| it.number == number && it.message_id == message_id);
            if decision.as_ref().is_some_and(|it| it.action == Action::Discard) {
                rows.delete(&outbox.held_key(number))?;
                decided.discarded.push(held.entry);
                continue;
            }
            let has_changed = decision.is_some_and(|it| held.apply(it, outbox.stream_id));
            if !holds.barriers.holds(&held, outbox.stream_id) {
                decided.released.push(held.entry);
            } else if has_changed {
                rows.put(&outbox.held_key(number), &held.to_bytes())?;
                decided.has_changed = true;
            }
        }
        outbox.release(&rows, &mut holds, &decided.released).await?;
        decided.has_changed |= !decided.released.is_empty() || !decided.discarded.is_empty();
        if decided.has_changed {
            outbox.put_holds(&rows, &holds)?;
        }
        rows.commit().await?;
        Ok(decided)
    }

    async fn release(&self, rows: &impl Rows, holds: &mut Holds, released: &[OutboxEntry]) -> Result<(), StoreError> {
        let Some(first) = released.first() else { return Ok(()) };
        let later = self.entries(rows, first.number, usize::MAX).await?;
        let has_overtaken = |other: &&OutboxEntry| {
            released.iter().any(|entry| entry.number < other.number && entry.request.lane_id == other.request.lane_id)
        };
        if let Some(other) = later.iter().rfind(has_overtaken) {
            holds.overtaken_through = holds.overtaken_through.max(other.number);
        }
        let mut head = self.head(rows).await?;
        for entry in released {
            rows.delete(&self.held_key(entry.number))?;
            // A sender may have marked it just after it was held.
            head.progress.remove(entry.number);
        }
        self.put_head(rows, &head)?;
        self.put_entries(rows, released)?;
        holds.releases += 1;
        Ok(())
    }

    /// Continues the outbox of a stream that this one verifiably succeeds. Returns how many entries it has taken.
    ///
    /// The entries keep their numbers, unless an earlier release has used both outboxes. Later appends to `earlier` come here too.
    /// The ordinary entries in `kept` stay behind, and those in `repeated` are deleted.
    ///
    /// # Errors
    /// [`StoreError`]: nothing has changed.
    pub async fn take_over(
        &self,
        rows: impl Transaction,
        earlier: &Self,
        kept: &[u64],
        repeated: &[u64],
    ) -> Result<usize, StoreError> {
        let (outbox, mut holds) = self.current(&rows).await?;
        if outbox == *earlier {
            return Ok(0);
        }
        let mut head = outbox.head(&rows).await?;
        let mut earlier_head = earlier.head(&rows).await?;
        let (mut count, mut taken) = (0, Vec::new());
        for (hold, entry) in earlier.list(&rows, HEAD, usize::MAX).await? {
            let number = entry.number;
            let is_ordinary = hold.is_none();
            if is_ordinary && kept.contains(&number) {
                continue;
            }
            if is_ordinary && !entry.state.is_ended() {
                earlier_head.close(&entry);
            }
            let Some(mut held) = HeldEntry::moved(hold, entry) else { continue };
            if is_ordinary {
                taken.push(number);
            } else {
                rows.delete(&earlier.held_key(number))?;
            }
            if is_ordinary && repeated.contains(&number) {
                continue;
            }
            head.last_number = number.max(head.next_number()?);
            held.entry.number = head.last_number;
            holds.barriers.holds(&held, outbox.stream_id);
            rows.put(&outbox.held_key(held.entry.number), &held.to_bytes())?;
            count += 1;
        }
        earlier.delete_entries(&rows, &mut earlier_head, &taken).await?;
        head.last_number = head.last_number.max(earlier_head.last_number);
        outbox.put_head(&rows, &head)?;
        outbox.put_holds(&rows, &holds)?;
        let emptied = Holds { barriers: Barriers::NONE, successor: Some(outbox), ..earlier.holds(&rows).await? };
        earlier.put_head(&rows, &earlier_head)?;
        earlier.put_holds(&rows, &emptied)?;
        rows.commit().await?;
        Ok(count)
    }

    /// Holds every open entry as a successor would, so that it can get a new signature. Stop the sender first.
    ///
    /// # Errors
    /// [`StoreError`]: nothing has changed.
    pub async fn hold_open(&self, rows: impl Transaction) -> Result<(), StoreError> {
        let mut head = self.head(&rows).await?;
        let mut holds = self.holds(&rows).await?;
        let mut taken = Vec::new();
        for (hold, entry) in self.list(&rows, HEAD, usize::MAX).await? {
            let is_ordinary = hold.is_none();
            if entry.state.is_ended() {
                continue;
            }
            let Some(held) = HeldEntry::moved(hold, entry) else { continue };
            if is_ordinary {
                head.close(&held.entry);
                holds.barriers.holds(&held, self.stream_id);
                taken.push(held.entry.number);
            }
            rows.put(&self.held_key(held.entry.number), &held.to_bytes())?;
        }
        self.delete_entries(&rows, &mut head, &taken).await?;
        self.put_head(&rows, &head)?;
        self.put_holds(&rows, &holds)?;
        rows.commit().await
    }

    /// Lets this outbox take appends again, because the endpoint has returned to its stream.
    ///
    /// # Errors
    /// [`StoreError`]: nothing has changed.
    pub async fn reopen(&self, rows: impl Transaction) -> Result<(), StoreError> {
        let mut holds = self.holds(&rows).await?;
        if holds.successor.take().is_some() {
            self.put_holds(&rows, &holds)?;
        }
        rows.commit().await
    }

    /// Sets aside the open entries after the number `after`. An unconfirmed page of release 0.4.0 stored ordinary entries.
    ///
    /// # Errors
    /// [`StoreError`]: nothing has changed.
    pub async fn set_aside_after(&self, rows: impl Transaction, after: u64, page: PageId) -> Result<(), StoreError> {
        let mut head = self.head(&rows).await?;
        let mut holds = self.holds(&rows).await?;
        let mut taken = Vec::new();
        for entry in self.entries(&rows, after, usize::MAX).await? {
            if entry.state != OutboxState::Queued {
                continue;
            }
            head.close(&entry);
            taken.push(entry.number);
            let held = HeldEntry { hold: Hold::SetAside(page.clone()), entry };
            holds.barriers.holds(&held, self.stream_id);
            rows.put(&self.held_key(held.entry.number), &held.to_bytes())?;
        }
        self.delete_entries(&rows, &mut head, &taken).await?;
        self.put_head(&rows, &head)?;
        self.put_holds(&rows, &holds)?;
        rows.commit().await
    }

    pub(super) fn put_head(&self, rows: &impl Rows, head: &OutboxHead) -> Result<(), StoreError> {
        rows.put(&self.entry_key(HEAD), &head.to_bytes())
    }

    fn put_holds(&self, rows: &impl Rows, holds: &Holds) -> Result<(), StoreError> {
        rows.put(&self.held_key(HEAD), &holds.to_bytes())
    }

    /// As [`Self::add`], in the form of [`crate::Store::enqueue_all`].
    ///
    /// # Errors
    /// [`StoreError`]: nothing was added.
    pub async fn add_ordinary(
        &self,
        rows: impl Transaction,
        requests: &[(AppendRequest, AppendOrder)],
    ) -> Result<super::Enqueued, StoreError> {
        let appends = requests.iter().map(|(request, order)| NewEntry::new(request.clone(), *order)).collect();
        Ok(self.add(rows, appends).await?.into_iter().map(|added| Ok(added?.number)).collect())
    }
}
