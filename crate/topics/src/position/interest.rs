//! What a database follows: durable, so that every tab has the same interests, and a page that comes back goes on with them
//! (STR-021, STR-022, STR-085).
//!
//! What an application follows is followed, and every group that was joined or created until the application says otherwise; a
//! group that was left is not (STR-086). One number rises with every change of that, which is what whoever owns the network looks at.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use remuda_position::StoreError;
use remuda_streaming::{Topic, TopicKind};

use super::expiry::Sweep;
use super::key::{Key, KeyRange};
use super::processing::Progress;
use super::row::{decode, KindRow, NumberRow, Phase, TopicRow};
use super::store::{Entry, TopicStore};
use super::transaction::{Transaction, ATTEMPTS};

/// Follows topics from now on; those that are followed stay so.
///
/// # Errors
/// [`StoreError`].
pub async fn follow(store: &impl TopicStore, topics: &[Topic]) -> Result<(), StoreError> {
    change(store, topics, true).await
}

/// Follows them no longer. What is pending of them stays, and so does every position.
///
/// # Errors
/// [`StoreError`].
pub async fn unfollow(store: &impl TopicStore, topics: &[Topic]) -> Result<(), StoreError> {
    change(store, topics, false).await
}

async fn change(store: &impl TopicStore, topics: &[Topic], is_followed: bool) -> Result<(), StoreError> {
    for _ in 0..ATTEMPTS {
        let mut transaction = Transaction::default();
        mark_changed(&mut transaction, store).await?;
        for topic in topics {
            transaction.put(Key::followed(topic), alloc::vec![u8::from(is_followed)]);
        }
        match transaction.commit(store).await {
            Err(StoreError::Conflict) => {}
            committed => return committed,
        }
    }
    Err(StoreError::Conflict)
}

/// Has a commit say that what is followed has changed with it.
pub(crate) async fn mark_changed(transaction: &mut Transaction, store: &impl TopicStore) -> Result<(), StoreError> {
    transaction.count(store, Key::interests()).await
}

/// Numbers that rise with what whoever owns the network has to look at.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// With [`interests`].
    pub interests: u64,
    /// With [`super::sending::open_sends`].
    pub sends: u64,
    /// With every position that moved back.
    pub rewinds: u64,
    /// Rows of all topics that are received and not yet handled, by whichever tab.
    pub pending: u64,
}

/// Whether anything is to be looked at.
///
/// # Errors
/// [`StoreError`].
pub async fn changes(store: &impl TopicStore) -> Result<Changes, StoreError> {
    poll(store, 0).await.map(|(changes, _)| changes)
}

/// Reads [`changes`] and the messages that have expired at `date_ms`, in one transaction.
///
/// # Errors
/// [`StoreError`].
pub async fn poll(store: &impl TopicStore, date_ms: u64) -> Result<(Changes, Sweep), StoreError> {
    let kinds = [TopicKind::Group, TopicKind::Welcome, TopicKind::Identity].map(Key::kind);
    let keys = [Key::interests(), Key::sends(), Key::rewinds()].into_iter().chain(kinds).map(KeyRange::one);
    let rows = store.read(&keys.chain(Sweep::ranges(date_ms)).collect::<Vec<_>>()).await?;
    let (rows, sweep) = rows.split_last_chunk().ok_or(StoreError::Corrupt)?;
    let number = |row: &[Entry]| match row.first() {
        Some((_, value)) => decode::<NumberRow>(value).map(|row| row.number),
        None => Ok(0),
    };
    let [interests, sends, rewinds, kinds @ ..] = rows else { return Err(StoreError::Corrupt) };
    let mut pending = 0u64;
    for (_, value) in kinds.iter().flatten() {
        pending = pending.saturating_add(decode::<KindRow>(value)?.rows);
    }
    let changes = Changes { interests: number(interests)?, sends: number(sends)?, rewinds: number(rewinds)?, pending };
    Ok((changes, Sweep::plan(sweep)?))
}

/// What is followed now, with what is durable of each, from one snapshot.
///
/// # Errors
/// [`StoreError`].
pub async fn interests(store: &impl TopicStore) -> Result<Vec<(Topic, Progress)>, StoreError> {
    let ranges = [KeyRange::all_followed(), KeyRange::discoveries(), KeyRange::all_topics()];
    let mut answers = store.read(&ranges).await?.into_iter();
    let mut next = || answers.next().unwrap_or_default();
    let (followed, discovered, rows) = (next(), next(), next());
    let topic = |(key, _): &Entry| key.only_topic().ok_or(StoreError::Corrupt);
    let mut named = discovered.iter().map(topic).collect::<Result<BTreeSet<_>, _>>()?;
    for row in &followed {
        // The application's word counts for more than a membership.
        match row.1.as_slice() {
            [0] => named.remove(&topic(row)?),
            _ => named.insert(topic(row)?),
        };
    }
    let mut rows = rows.into_iter().peekable();
    let mut topics = Vec::with_capacity(named.len());
    // Both are in the order of topics.
    for topic in named {
        let key = Key::topic(&topic);
        while rows.next_if(|(of, _)| *of < key).is_some() {}
        let row = rows.next_if(|(of, _)| *of == key);
        let row = row.map_or_else(|| Ok(TopicRow::empty(&topic)), |(_, value)| decode(&value))?;
        if topic.kind() != TopicKind::Group || row.phase != Phase::Inactive {
            topics.push((topic, Progress::of(&topic, &row)));
        }
    }
    Ok(topics)
}
