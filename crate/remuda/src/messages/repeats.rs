//! Finds the second copy of a message. A sender that restarts, or a provider without `spec/RETRIES.md`, can store one twice.

use remuda_position::StoredItem;
use remuda_verify::sorted::SortedMap;
use remuda_wire::range::StreamPoint;
use remuda_wire::Bytes32;

use super::Skip;
use crate::ReadItem;

/// At least this many messages are remembered, and at most twice as many.
const REMEMBERED: usize = 20_000;

/// A hash of a message's content. A member who can match it could also send the same bytes.
pub fn fingerprint(content: &[u8]) -> u32 {
    xxhash_rust::xxh32::xxh32(content, 0)
}

/// A map that forgets its oldest entries.
pub struct Recent<K, V>([SortedMap<K, V>; 2]);

impl<K, V> Default for Recent<K, V> {
    fn default() -> Self {
        Self([SortedMap::new(), SortedMap::new()])
    }
}

impl<K: Ord, V> Recent<K, V> {
    pub fn get(&self, key: &K) -> Option<&V> {
        self.0.iter().find_map(|map| map.get(key))
    }

    pub fn get_or_insert(&mut self, key: K, value: V) -> &mut V {
        let [newer, older] = &mut self.0;
        if newer.len() >= REMEMBERED {
            *older = std::mem::take(newer);
        }
        older.get_mut(&key).unwrap_or_else(|| newer.get_or_insert_with(key, || value))
    }
}

/// A message id, its lane, and the fingerprint and author. An id alone proves nothing, because any member can use it.
/// The content of an erased record is unknown, so its id stands for every content.
type Identity = (Bytes32, Bytes32, Option<(u32, Option<Box<str>>)>);

/// The end of each message's first record.
#[derive(Default)]
pub struct Repeats {
    messages: Recent<Identity, StreamPoint>,
    erased: Recent<Identity, StreamPoint>,
}

impl Repeats {
    /// Takes any item. Whether an earlier record has brought the same message, or has had its id and is erased.
    pub fn is_repeat(&mut self, item: &ReadItem) -> bool {
        self.note_erased(&item.stored);
        let (Some((header, _)), Some(end)) = (item.record(), item.end()) else { return false };
        if self.erased.get(&(header.client_message_id, header.lane_id, None)).is_some_and(|first| *first < end) {
            return true;
        }
        // A forged record must not hide the true one.
        if item.subject().is_none() || Skip::of(item).is_some() {
            return false;
        }
        let author = item.verdict.as_ref().and_then(|it| it.author()).map(Box::from);
        let identity = (header.client_message_id, header.lane_id, Some((item.fingerprint, author)));
        lower(self.messages.get_or_insert(identity, end), end) < end
    }

    pub fn note_erased(&mut self, item: &StoredItem) {
        let Some((id, _, header, _)) = item.record().filter(|(.., payload)| payload.order().is_some()) else { return };
        let end = StreamPoint::before(id).next();
        lower(self.erased.get_or_insert((header.client_message_id, header.lane_id, None), end), end);
    }
}

fn lower(first: &mut StreamPoint, end: StreamPoint) -> StreamPoint {
    *first = end.min(*first);
    *first
}
