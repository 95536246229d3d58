//! When a fixed target is reached (STR-013, STR-043).

use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_streaming::{SequenceId, Target, Topic, TopicKind};

use super::key::{Key, KeyRange};
use super::place::{Processed, Received};
use super::processing::Progress;
use super::row::{decode, TopicRow};
use super::store::TopicStore;
use super::welcome::places;

/// What a topic owes its target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Obligation {
    /// Nothing any more.
    Complete,
    /// Something, and what is there of it.
    Unfinished {
        /// H.
        target: Target,
        /// F.
        received: Received,
        /// P of a group or identity.
        processed: Option<Processed>,
        /// Welcomes at or below H that are not resolved.
        unresolved: Vec<SequenceId>,
    },
}

/// Measures one topic: P has reached H; or F has, and no welcome at or below H is unresolved; or the group was left, which
/// completes what its removal position can (STR-086). Receipt alone completes nothing that is processed.
///
/// # Errors
/// [`StoreError`].
pub async fn measure(store: &impl TopicStore, topic: &Topic, target: Target) -> Result<Obligation, StoreError> {
    let measured = measure_all(store, &[(*topic, target)]).await?;
    measured.into_iter().next().map(|(_, obligation)| obligation).ok_or(StoreError::Corrupt)
}

/// Measures many topics, from one snapshot.
///
/// # Errors
/// [`StoreError`].
pub async fn measure_all(
    store: &impl TopicStore,
    targets: &[(Topic, Target)],
) -> Result<Vec<(Topic, Obligation)>, StoreError> {
    let mut ranges: Vec<_> = targets.iter().map(|(topic, _)| KeyRange::one(Key::topic(topic))).collect();
    let welcomes = targets.iter().filter(|(topic, _)| topic.kind() == TopicKind::Welcome);
    ranges.extend(welcomes.map(|(topic, target)| KeyRange::all_pending(topic, target.through())));
    let mut rows = store.read(&ranges).await?;
    let mut open = rows.split_off(targets.len()).into_iter();
    let measured = targets.iter().zip(rows).map(|((topic, target), row)| {
        let row = row.first().map_or_else(|| Ok(TopicRow::empty(topic)), |(_, value)| decode(value))?;
        let progress = Progress::of(topic, &row);
        let unresolved = match topic.kind() {
            TopicKind::Welcome => places(open.next().unwrap_or_default())?,
            _ => Vec::new(),
        };
        let reached = match progress.processed {
            Some(processed) => target.is_reached_by(processed.sequence_id()) || progress.inactive,
            None => target.is_reached_by(progress.received.sequence_id()) && unresolved.is_empty(),
        };
        let (received, processed) = (progress.received, progress.processed);
        let unfinished = Obligation::Unfinished { target: *target, received, processed, unresolved };
        Ok((*topic, if reached { Obligation::Complete } else { unfinished }))
    });
    measured.collect()
}
