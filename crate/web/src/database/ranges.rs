//! Many ranges of ordered rows in few requests. A request costs more than a row: what lies side by side in a table is found by one
//! look at its keys, and read at once.

use std::ops::Range;

use futures_util::future::{try_join, try_join_all};
use js_sys::Uint8Array;
use remuda_position::StoreError;
use remuda_topics::position::key::{Key, KeyRange};
use remuda_topics::position::store::Entry;
use vecmap::VecMap;

use super::object_store::ObjectStore;

/// Fewer ranges than this are read one by one.
pub const MANY: usize = 8;
/// Ranges that may take more rows than this are read one by one.
const FEW_ROWS: usize = 128;

/// A range, and which of those that were asked for it is.
type Asked<'a> = (usize, &'a KeyRange);
/// Which range, and its rows.
type Found = (usize, Vec<Entry>);

/// The rows of each range, in the order of the ranges: at least one where there is one, then no more than its limit.
pub async fn read_ranges(store: &ObjectStore, ranges: &[KeyRange]) -> Result<Vec<Vec<Entry>>, StoreError> {
    let mut tables: VecMap<Option<&u8>, Vec<Asked<'_>>> = VecMap::new();
    for asked in ranges.iter().enumerate() {
        tables.entry(asked.1.first.as_bytes().first()).or_default().push(asked);
    }
    // All are asked for before the first answer is awaited.
    let found = try_join_all(tables.into_values().map(|asked| read_table(store, asked))).await?;
    let mut rows = vec![Vec::new(); ranges.len()];
    for (index, found) in found.into_iter().flatten() {
        if let Some(rows) = rows.get_mut(index) {
            *rows = found;
        }
    }
    Ok(rows)
}

async fn read_table(store: &ObjectStore, mut asked: Vec<Asked<'_>>) -> Result<Vec<Found>, StoreError> {
    asked.sort_by(|(_, one), (_, other)| one.first.cmp(&other.first));
    let is_apart = |pair: &[Asked<'_>]| matches!(pair, [(_, one), (_, other)] if one.last < other.first);
    let is_small = |(_, range): &Asked<'_>| !range.is_empty() && range.limit.rows <= FEW_ROWS;
    if asked.len() < MANY || !asked.windows(2).all(is_apart) || !asked.iter().all(is_small) {
        return one_by_one(store, asked).await;
    }
    let (mut found, undecided) = side_by_side(store, asked).await?;
    found.extend(one_by_one(store, undecided).await?);
    Ok(found)
}

async fn one_by_one(store: &ObjectStore, asked: Vec<Asked<'_>>) -> Result<Vec<Found>, StoreError> {
    let (single, several): (Vec<_>, Vec<_>) = asked.into_iter().partition(|(_, range)| range.first == range.last);
    let values = store.get_each(single.iter().map(|(_, range)| range.first.as_bytes()))?;
    let rows = try_join_all(several.iter().map(|(_, range)| read_range(store, range)));
    let (values, rows) = try_join(values, rows).await?;
    let row = |((index, range), value): (&Asked<'_>, Option<Vec<u8>>)| {
        (*index, value.map(|value| (range.first.clone(), value)).into_iter().collect())
    };
    let found = single.iter().zip(values).map(row);
    Ok(found.chain(several.iter().zip(rows).map(|((index, _), rows)| (*index, rows))).collect())
}

/// Looks at the first keys from where the first range begins to where the last one ends, as many as the ranges may take. Answers
/// the ranges that this decides, and those that it does not: others have rows between them.
async fn side_by_side<'a>(
    store: &ObjectStore,
    asked: Vec<Asked<'a>>,
) -> Result<(Vec<Found>, Vec<Asked<'a>>), StoreError> {
    let (Some(&(_, first)), Some(&(_, last))) = (asked.first(), asked.last()) else { return Ok((Vec::new(), asked)) };
    let all = (first.first.as_bytes(), last.last.as_bytes());
    let limit: usize = asked.iter().map(|(_, range)| range.limit.rows).sum();
    let keys = store.keys(all.0, all.1, limit).await?;
    let keys: Vec<_> = keys.into_iter().map(Key::from_bytes).collect();
    let (mut decided, mut undecided) = (Vec::new(), Vec::new());
    for (index, range) in asked {
        let begin = keys.partition_point(|key| *key < range.first);
        let end = keys.partition_point(|key| *key <= range.last).min(begin + range.limit.rows);
        let is_seen = keys.len() < limit || keys.last().is_some_and(|last| *last >= range.last);
        if is_seen || end - begin == range.limit.rows {
            decided.push((index, range, begin..end));
        } else {
            undecided.push((index, range));
        }
    }
    let spans: Vec<_> = decided.iter().map(|(.., span)| span.clone()).collect();
    let mut values = read_values(store, all, &keys, &spans).await?.into_iter();
    let rows = |(index, range, span): (usize, &KeyRange, Range<usize>)| {
        let ours = keys.get(span).unwrap_or_default().iter().cloned().zip(&mut values);
        (index, within(range, ours.collect()))
    };
    Ok((decided.into_iter().map(rows).collect(), undecided))
}

/// The values of the keys in `spans`, ascending: at once where they are most of what lies there, else each by its key.
async fn read_values(
    store: &ObjectStore,
    all: (&[u8], &[u8]),
    keys: &[Key],
    spans: &[Range<usize>],
) -> Result<Vec<Vec<u8>>, StoreError> {
    let wanted: usize = spans.iter().map(ExactSizeIterator::len).sum();
    let end = spans.iter().filter(|span| !span.is_empty()).map(|span| span.end).max().unwrap_or_default();
    if wanted == 0 {
        return Ok(Vec::new());
    }
    if wanted.saturating_mul(4) < end.saturating_mul(3) {
        let ours = spans.iter().flat_map(|span| keys.get(span.clone()).unwrap_or_default());
        let values = store.get_each(ours.map(Key::as_bytes))?.await?;
        return values.into_iter().map(|value| value.ok_or(StoreError::Corrupt)).collect();
    }
    let values = store.values(all.0, all.1, end).await?;
    let ours = spans.iter().flat_map(|span| values.get(span.clone()).unwrap_or_default());
    Ok(ours.map(Uint8Array::to_vec).collect())
}

/// The first row, and as many more as the range's limit of bytes allows.
fn within(range: &KeyRange, mut rows: Vec<Entry>) -> Vec<Entry> {
    let mut bytes = 0usize;
    let fits = |(_, value): &Entry| {
        bytes = bytes.saturating_add(value.len());
        bytes <= range.limit.bytes
    };
    let fitting = rows.iter().map(fits).take_while(|fits| *fits).count();
    rows.truncate(fitting.max(1));
    rows
}

/// At least one row where there is one, then no more than the limit.
pub(super) async fn read_range(store: &ObjectStore, wanted: &KeyRange) -> Result<Vec<Entry>, StoreError> {
    let page =
        store.page(wanted.first.as_bytes(), wanted.last.as_bytes(), wanted.limit.rows, wanted.limit.bytes).await?;
    Ok(page.into_iter().map(|(key, value)| (Key::from_bytes(key), value)).collect())
}
