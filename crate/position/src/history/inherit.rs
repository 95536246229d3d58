//! Opening a subscription whose lanes were already followed under another lane set.

use alloc::boxed::Box;
use alloc::vec::Vec;

use remuda_wire::codec::Canonical;
use remuda_wire::Bytes32;

use super::read::{Items, Resolved, PAGE_BYTES};
use super::row::{Entry, Order, Row};
use super::{Coverage, HistoryStore, HistoryTransaction};
use crate::boundary::Place;
use crate::{Anchor, Boundary, StoreError, StoredItemBody, StoredPosition, StreamPoint};

/// Where a subscription starts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Opened {
    /// Its position, stored or inherited.
    pub position: Option<StoredPosition>,
    /// Without a position: a first record later than this point follows a gap.
    pub expected_from: Option<StreamPoint>,
}

/// A subscription that opens.
#[derive(Clone, Debug)]
pub struct Opening {
    /// Its catalog entry.
    pub own: Coverage,
    /// Whether a new fast subscription takes over the stored items of its lanes, and resumes where the least advanced
    /// lane stopped. A new standard subscription replays the stream instead.
    pub inherits: bool,
    /// The positions of its lanes that an older release may have stored.
    pub uncatalogued: Vec<Coverage>,
}

/// Loads positions and adds them to the catalog, in one transaction.
///
/// Only the catalog entries that satisfy `is_donor` are inherited from.
///
/// # Errors
/// [`StoreError`].
pub async fn open(
    store: &impl HistoryStore,
    openings: &[Opening],
    is_donor: &dyn Fn(&Coverage) -> bool,
) -> Result<Vec<Opened>, StoreError> {
    let transaction = store.history(true)?;
    let keys: Vec<_> = openings.iter().map(|it| it.own.key()).collect();
    let positions = transaction.positions(&keys).await?;
    let mut catalog = store.cached_catalog().borrow().to_vec();
    // A replaced owner may have removed an entry together with its position.
    let may_be_stale =
        openings.iter().zip(&positions).any(|(it, stored)| stored.is_none() && catalog.contains(&it.own));
    if catalog.is_empty() || may_be_stale {
        catalog = transaction.catalog().await?;
    }
    let mut all = Vec::new();
    for (opening, position) in openings.iter().zip(positions) {
        let is_listed = catalog.contains(&opening.own);
        all.push(match position {
            None if opening.inherits => open_heir(&transaction, opening, &mut catalog, is_donor).await?,
            None if is_listed => Opened { position, expected_from: Some(StreamPoint::START) },
            _ => Opened { position, expected_from: None },
        });
        if !is_listed {
            transaction.put_coverage(&opening.own)?;
            catalog.push(opening.own.clone());
        }
    }
    // The next transaction may start before this task hears of the commit.
    store.cached_catalog().replace(catalog.into());
    transaction.complete().await.inspect_err(|_| drop(store.cached_catalog().take()))?;
    Ok(all)
}

async fn open_heir(
    transaction: &dyn HistoryTransaction,
    Opening { own, uncatalogued, .. }: &Opening,
    catalog: &mut Vec<Coverage>,
    is_donor: &dyn Fn(&Coverage) -> bool,
) -> Result<Opened, StoreError> {
    for coverage in uncatalogued {
        if !catalog.contains(coverage) && transaction.position(coverage.key()).await?.is_some() {
            transaction.put_coverage(coverage)?;
            catalog.push(coverage.clone());
        }
    }
    let related = catalog.iter().filter(|other| *other == own || own.overlaps(other) && is_donor(other));
    let related: Vec<_> = related.cloned().collect();
    let donors = donors(transaction, own, &related).await?;
    if !own.is_fast {
        return Ok(Opened { position: None, expected_from: first_stored(transaction, own, &donors).await? });
    }
    // An earlier subscription that saw no checkpoint has no cursor to resume from.
    let expected_from = (!related.is_empty()).then_some(StreamPoint::START);
    Ok(Opened { position: inherit(transaction, own, &donors).await?, expected_from })
}

/// The position of the least advanced of these lanes, for a subscription that stores nothing.
///
/// # Errors
/// [`StoreError`].
pub async fn resume_point(store: &impl HistoryStore, own: &Coverage) -> Result<Opened, StoreError> {
    let transaction = store.history(false)?;
    let catalog = transaction.catalog().await?;
    let position = donors(&transaction, own, &catalog).await?.pop().and_then(|donor| donor.boundary.stored);
    Ok(Opened { position, expected_from: None })
}

/// The most advanced subscription of some of the new subscription's lanes.
struct Donor<'a> {
    coverage: &'a Coverage,
    boundary: Boundary,
}

fn is_covered(donors: &[Donor<'_>], lane: &Bytes32) -> bool {
    donors.iter().any(|donor| donor.coverage.scope.contains(lane))
}

/// The donors, most advanced first. A lane belongs to the first one that covers it.
async fn donors<'a>(
    transaction: &dyn HistoryTransaction,
    own: &Coverage,
    catalog: &'a [Coverage],
) -> Result<Vec<Donor<'a>>, StoreError> {
    let mut candidates: Vec<Donor<'a>> = Vec::new();
    let progress = |boundary: &Boundary| (boundary.last_record().map(Order::of), boundary.last_item());
    for coverage in catalog.iter().filter(|other| own.overlaps(other)) {
        if let Some(stored) = transaction.position(coverage.key()).await? {
            let boundary = Boundary::stored(coverage.key(), stored);
            let place = candidates.partition_point(|other| progress(&other.boundary) >= progress(&boundary));
            candidates.insert(place, Donor { coverage, boundary });
        }
    }
    let mut donors: Vec<Donor<'a>> = Vec::new();
    for candidate in candidates {
        let adds = |lanes: &[Bytes32]| lanes.iter().any(|lane| own.scope.contains(lane) && !is_covered(&donors, lane));
        if candidate.coverage.scope.lanes().or(own.scope.lanes()).is_none_or(adds) {
            donors.push(candidate);
        }
    }
    Ok(donors)
}

async fn inherit(
    transaction: &dyn HistoryTransaction,
    own: &Coverage,
    donors: &[Donor<'_>],
) -> Result<Option<StoredPosition>, StoreError> {
    let Some((slowest, cursor)) = donors.iter().rev().find_map(|it| Some((&it.boundary, it.boundary.last_record()?)))
    else {
        return Ok(None);
    };
    // A gap or snapshot that ends at the cursor is ordered before the next record.
    let end = Order::of(cursor);
    let end = Order { sequence: end.sequence.saturating_add(1), is_record: false, ..end };
    let mut entries = Vec::new();
    for (index, donor) in donors.iter().enumerate() {
        let is_given = |lane: &Bytes32| own.scope.contains(lane) && !is_covered(donors.split_at(index).0, lane);
        let mut items = Items::new(donor.coverage.key(), 0, PAGE_BYTES);
        while let Some(Resolved { item, owner, .. }) =
            items.next(transaction).await?.filter(|it| it.item.order() <= end)
        {
            match item.header() {
                Some(header) if is_given(&header.lane_id) => entries.push(Entry::referring_to(&item, owner)),
                Some(_) => {}
                None => entries.push(Entry::Item(Box::new(item))),
            }
        }
    }
    // Every donor holds the same transitions. They sort first among equal places, so that `dedup` sees them together.
    let is_transition =
        |entry: &Entry| matches!(entry, Entry::Item(item) if matches!(item.body, StoredItemBody::Transition(_)));
    entries.sort_by_key(|entry| (entry.last(), !is_transition(entry)));
    entries.dedup();
    let row = Row { first_item: 1, entries };
    // The provider sends the transitions after this checkpoint again.
    let place = Place::Fast { checkpoint: slowest.checkpoint(), adopted: None };
    let position = StoredPosition::at(place, 1, Anchor::Provider, row.last_item());
    row.encode()?.iter().try_for_each(|row| transaction.put_row(own.key(), row))?;
    transaction.put_position(own.key(), &position.to_bytes())?;
    Ok(Some(position))
}

/// The earliest stored record of the new subscription's lanes. A replay that starts after it has lost history to retention.
async fn first_stored(
    transaction: &dyn HistoryTransaction,
    own: &Coverage,
    donors: &[Donor<'_>],
) -> Result<Option<StreamPoint>, StoreError> {
    let mut firsts = Vec::new();
    for donor in donors {
        let mut items = Items::new(donor.coverage.key(), 0, PAGE_BYTES);
        while let Some(Resolved { item, .. }) = items.next(transaction).await? {
            if item.header().is_some_and(|header| own.scope.contains(&header.lane_id)) {
                firsts.push(StreamPoint { broker_epoch: 0, next_sequence: item.order().sequence });
                break;
            }
        }
    }
    Ok(firsts.into_iter().min())
}
