//! Ends a reader, also if no later record comes to show that it has passed its end.

use remuda_wire::range::StreamPoint;
use remuda_wire::Remedy;

use super::{Cursor, Extent, Link, Next, Numbered, Progress, Reader, Source, Stop, Through};
use crate::messages::position::is_through;
use crate::{Failure, ReadItem};

const NEVER: StreamPoint = StreamPoint { broker_epoch: u64::MAX, next_sequence: u64::MAX };

impl<S: Source> Reader<'_, S> {
    /// Ends an empty range. With [`Through::Now`], it finds the number of the last item.
    pub(super) async fn look_for_end(&self, cursor: &mut Cursor) -> Result<(), Stop> {
        let is_empty = match (&self.plan.through, &self.plan.after) {
            (Through::Position(end), Some(mark)) => is_through(end, mark),
            (through, _) => *through == Through::Nothing,
        };
        if is_empty {
            cursor.has_ended = true;
            return Err(Stop::Until(Next::End));
        }
        if self.plan.through != Through::Now || cursor.last_item.is_some() {
            return Ok(());
        }
        // It is asked anew, because an open subscription may lag behind the lane.
        if self.state.progress == Progress::CaughtUp && self.state.link != Link::Offline {
            self.ask_for_end(cursor).await?;
        }
        let Extent { last_item, end, .. } = self.extent().await?;
        cursor.last_item = cursor.lane_end.filter(|wanted| end >= *wanted).map(|_| last_item);
        let is_stuck =
            self.state.progress == Progress::Untold || self.state.link == Link::Offline || self.state.failure.is_some();
        let holds_back = cursor.holds_back.unwrap_or(last_item > 0) && cursor.last_item.is_none() && !is_stuck;
        cursor.holds_back = Some(holds_back);
        if holds_back {
            return Err(Stop::Until(Next::Blocked));
        }
        Ok(())
    }

    /// The client emits each refusal, and asks again.
    async fn ask_for_end(&self, cursor: &mut Cursor) -> Result<(), Stop> {
        if cursor.lane_end.is_some() || self.state.failure.is_some() {
            return Ok(());
        }
        match self.source.lane_end().await {
            Ok(end) => cursor.lane_end = Some(end),
            Err(failure) => {
                if !super::may_pass(&failure) && self.source.state().failure.is_none() {
                    self.source.report(failure);
                }
                return Err(Stop::Until(Next::Retry));
            }
        }
        Ok(())
    }

    /// The outcome of a step through [`Through::Now`] that does not know the lane's end.
    pub(super) fn without_end(&self) -> Stop {
        match self.state.progress {
            Progress::Untold if self.state.failure.is_none() => Stop::Failed(no_range_reads()),
            _ => Stop::Until(Next::Blocked),
        }
    }

    /// Moves the cursor past these items, and drops those outside the range.
    pub(super) fn pass(&self, items: &mut Vec<Numbered>, cursor: &mut Cursor) {
        if let Some((last, item)) = items.last() {
            // A stretch is not stored, and ends the range.
            cursor.after = if item.number > 0 { Some(*last) } else { cursor.start };
        }
        let latest = items.iter().rev().find_map(|(number, item)| Some((*number, item.stored.record()?.2)));
        if let Some((number, header)) = latest.filter(|(number, _)| *number > 0) {
            (cursor.latest_item, cursor.latest_id) = (number, Some(header.client_message_id));
        }
        if self.plan.after.is_some() || self.plan.through != Through::Never {
            items.retain(|(number, item)| self.is_within(*number, item, cursor));
        }
    }

    fn is_within(&self, number: i64, item: &ReadItem, cursor: &mut Cursor) -> bool {
        if cursor.has_ended {
            return item.stored.erasure_order().is_some();
        }
        cursor.has_ended = cursor.last_item.is_some_and(|last| number >= last);
        let Some(own) = self.position_of(item) else { return cursor.last_item.is_none_or(|last| number <= last) };
        if self.plan.after.as_ref().is_some_and(|mark| is_through(&own, mark)) {
            return false;
        }
        match &self.plan.through {
            Through::Position(end) => {
                cursor.has_ended = is_through(end, &own);
                !cursor.has_ended || is_through(&own, end)
            }
            _ => cursor.last_item.is_none_or(|last| number <= last),
        }
    }

    /// Call it once the reader has given all stored items.
    pub(super) async fn end_if_passed(&self, cursor: &mut Cursor) -> Result<Next, Stop> {
        let next = match &self.plan.through {
            Through::Never | Through::Nothing => return Ok(Next::Drained),
            Through::Now if cursor.last_item.is_some() => return Ok(Next::End),
            Through::Now => return Err(self.without_end()),
            Through::Position(_) if self.state.progress == Progress::Behind => Next::Drained,
            Through::Position(through) => self.end_without_record(through, cursor).await?,
        };
        let lacks_mark = cursor.after.is_none() && self.plan.last.is_some();
        Ok(if next == Next::End && lacks_mark { Next::FromStart } else { next })
    }

    /// Ends the reader unless the record at `through` may still arrive.
    /// If only the provider's word says that it will not, the read does not count as complete.
    async fn end_without_record(&self, through: &str, cursor: &mut Cursor) -> Result<Next, Stop> {
        let lineage = self.source.lineage();
        let Extent { last_item, end, .. } = self.extent().await?;
        // Items may have been stored since the read, or since the caller's search for the start.
        if cursor.drained_item.replace(last_item) != Some(last_item) {
            return Ok(Next::Now);
        }
        if lineage.lies_before(through, end) {
            return Ok(Next::End);
        }
        if self.state.progress == Progress::Untold {
            return Ok(Next::Drained);
        }
        if lineage.is_inherited(through) {
            return Err(Stop::Failed(not_copied()));
        }
        if self.plan.after.is_some() && self.plan.last.is_some() && last_item == 0 {
            return Ok(Next::End);
        }
        let is_denied = cursor.lane_end.is_some_and(|end| !lineage.lies_before(through, end));
        if is_denied || lineage.is_foreign(through) {
            return Err(Stop::Failed(not_in_lane()));
        }
        // A fast stream's position passes the batches of other lanes. A standard one's moves only with its own records.
        if self.source.is_fast() || cursor.lane_end.is_some() || !lineage.lies_before(through, NEVER) {
            return Ok(Next::Drained);
        }
        self.ask_for_end(cursor).await?;
        // The record may have expired meanwhile. The position has then passed it.
        Ok(if cursor.lane_end.is_some() { Next::Now } else { Next::Drained })
    }
}

fn no_range_reads() -> Failure {
    let meaning = "This needs range reads, which need `remuda-provider` as the `node` and a grant with REPLAY.";
    Failure::new("client/no-range-reads", Remedy::Surface, meaning)
}

fn not_in_lane() -> Failure {
    let meaning = "The provider has no record of this lane at `through`. \
                   Pass no position of another lane or stream, and take a new one after a restore.";
    Failure::new("client/invalid-argument", Remedy::FixRequest, meaning)
}

fn not_copied() -> Failure {
    let meaning =
        "The record at `through` was lost in a restore, or has expired. Take a new position from `changes()`.";
    Failure::new("client/stream-rolled-back", Remedy::Surface, meaning)
}
