//! Appends that the provider has refused as repeats (`spec/RETRIES.md`). Each waits until its original has been read.

use alloc::vec::Vec;

use remuda_position::outbox::{DurableAppend, OutboxState};
use remuda_wire::request::AppendRequest;
use remuda_wire::retries::{Among, Once, Original};

use super::index::{InLane, Lane};
use super::Outbox;
use crate::failure::Failure;

/// An append, and the place of the record that the provider calls its original.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Repeat {
    /// The entry's number.
    pub number: u64,
    /// The append.
    pub request: AppendRequest,
    /// The provider's claim.
    pub original: Original,
}

/// The result of reading an original.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RepeatVerdict {
    /// A verified record has this message.
    Stored {
        /// The record.
        durable: DurableAppend,
        /// Whether it also has the header and the payload of the append.
        has_same_bytes: bool,
    },
    /// The record is not of this member and message, so the append is stored after all.
    Foreign,
    /// The read may succeed later.
    Postponed(Failure),
    /// The append fails, and keeps its payload.
    Failed(Failure),
}

/// Where an entry stands with the provider's search for an original.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Search {
    /// The provider is to search.
    Wanted,
    /// It has named a record.
    Claimed(Original),
    /// That record is being read.
    Reading,
    /// That record was another's, so it is not to search again.
    Overruled,
}

impl Search {
    pub(super) const fn blocks_sending(self) -> bool {
        matches!(self, Self::Claimed(_) | Self::Reading)
    }
}

impl Outbox {
    /// The mark of an entry's next request.
    pub(crate) fn once(&self, number: u64) -> Option<Once> {
        let entry = self.entries.get(number)?;
        let among = if entry.search == Search::Overruled { Among::Nothing } else { Among::OwnAndCopied };
        Some(Once { among, is_resent: entry.may_be_stored || entry.waits_since_ms.is_some() })
    }

    /// It was refused as a repeat. Returns false if the provider was not asked to search.
    pub(crate) fn refused_as_repeat(&mut self, number: u64, original: Original) -> bool {
        if self.entries.get(number).is_none_or(|entry| entry.search == Search::Overruled) {
            return false;
        }
        if let Some(mut entry) = self.rejected(number) {
            entry.search = Search::Claimed(original);
        }
        true
    }

    /// The repeats whose original is to be read now, each only once.
    ///
    /// A repeat waits for the earlier appends of its lane. Its place precedes theirs, and after a restart it would
    /// otherwise seem to have overtaken them.
    pub(crate) fn take_repeats(&mut self) -> Vec<Repeat> {
        let claim = |lane: &Lane| {
            let number = lane.first(InLane::Waiting)?;
            let Search::Claimed(original) = self.entries.get(number)?.search else { return None };
            lane.first(InLane::Awaited).is_none_or(|first| first >= number).then_some((number, original))
        };
        let claims: Vec<_> = self.entries.lanes().iter().filter_map(claim).collect();
        let mut repeats = Vec::new();
        for (number, original) in claims {
            let Some(mut entry) = self.entries.edit(number) else { continue };
            entry.search = Search::Reading;
            repeats.push(Repeat { number, request: entry.request.clone(), original });
        }
        repeats
    }

    pub(crate) fn repeat_judged(&mut self, number: u64, verdict: &RepeatVerdict) {
        let Some(mut entry) = self.entries.edit(number).filter(|it| it.search == Search::Reading) else { return };
        entry.search = if *verdict == RepeatVerdict::Foreign { Search::Overruled } else { Search::Wanted };
        match verdict {
            // Evidence of its own bytes may have come first.
            _ if entry.state != OutboxState::Sent => {}
            // A provider may have stored an attempt that it should have refused. That record must keep its lane's order.
            RepeatVerdict::Stored { durable, has_same_bytes: true } if entry.was_sent_before => {
                drop(entry);
                self.place(number, OutboxState::Durable(*durable));
            }
            RepeatVerdict::Stored { durable, .. } => entry.state = OutboxState::Durable(*durable),
            RepeatVerdict::Failed(failure) => entry.fail(failure),
            RepeatVerdict::Foreign | RepeatVerdict::Postponed(_) => {}
        }
    }
}
