//! STR-064: encryption at rest, and the migration of plaintext rows.

use std::cell::Cell;
use std::rc::Rc;

use remuda_position::StoreError;
use remuda_testkit::builder::rows::group;
use remuda_topics::position::key::{Key, KeyRange};
use remuda_topics::position::limits::Limit;
use remuda_topics::position::outbox::outbox;
use remuda_topics::position::sealed::{Cipher, SealedStore};
use remuda_topics::position::sending::enqueue;
use remuda_topics::position::state::replace_state;
use remuda_topics::position::store::TopicStore;

use super::support::{now, receive_rows, step, store_with_groups, FailingStore};

/// Differs for every call and checks its key and context, as a real cipher does. It fails after `left` calls.
struct Mask {
    key: u8,
    left: Cell<u16>,
}

impl Cipher for Mask {
    fn seal(&self, context: &[u8], plaintext: &[u8]) -> Option<Vec<u8>> {
        let nonce = self.left.replace(self.left.get().checked_sub(1)?).to_be_bytes();
        Some([nonce.as_slice(), context, plaintext].concat().iter().map(|byte| byte ^ self.key).collect())
    }

    fn open(&self, context: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        let bytes: Vec<_> = sealed.iter().skip(2).map(|byte| byte ^ self.key).collect();
        bytes.strip_prefix(context).map(<[u8]>::to_vec)
    }
}

type Sealed = SealedStore<Rc<FailingStore>, Mask>;

fn open(store: &Rc<FailingStore>, key: u8, left: u16) -> Result<Option<Sealed>, StoreError> {
    now(SealedStore::open(Rc::clone(store), Some(Mask { key, left: Cell::new(left) })))
}

fn rows(store: &impl TopicStore) -> Vec<Vec<u8>> {
    let limit = Limit { rows: usize::MAX, bytes: usize::MAX };
    let all = KeyRange { first: Key::from_bytes(vec![0]), last: Key::from_bytes(vec![18]), limit };
    now(store.read(&[all])).expect("a store").concat().into_iter().map(|(_, value)| value).collect()
}

fn canaries(store: &impl TopicStore) -> usize {
    rows(store).iter().filter(|row| row.windows(6).any(|bytes| bytes == b"canary")).count()
}

#[test]
fn an_interrupted_migration_continues_and_every_row_reads_as_before() {
    let plain = Rc::new(store_with_groups(&[1]));
    receive_rows(&plain, &group(1), 0, &[(1, b"a canary"), (2, b"a pending canary")]);
    step(&plain, &group(1));
    for _ in 0..300 {
        now(enqueue(&plain, &group(1), b"a queued canary")).expect("a store");
    }
    let before = rows(&plain);
    assert_eq!(open(&plain, 0x55, 200).err(), Some(StoreError::Unavailable));
    assert!((1..300).contains(&canaries(&plain)), "it stopped halfway");
    let sealed = open(&plain, 0x55, 1_000).expect("a store").expect("the same key");
    assert_eq!((canaries(&plain), rows(&sealed)), (0, before));
    assert_eq!(now(outbox(&sealed, &group(1))).expect("a store").len(), 300);
}

#[test]
fn another_key_opens_nothing_and_writes_compare_plaintext() {
    let plain = Rc::new(store_with_groups(&[1]));
    let sealed = open(&plain, 0x55, 1_000).expect("a store").expect("a new key");
    assert!(open(&plain, 0x66, 1_000).expect("a store").is_none());
    assert!(now(Sealed::open(Rc::clone(&plain), None)).expect("a store").is_none());
    assert_eq!(now(replace_state(&sealed, &group(1), Some(&[]), b"canary".to_vec())), Ok(()));
    assert_eq!(now(replace_state(&sealed, &group(1), Some(&[]), Vec::new())), Err(StoreError::Conflict));
    assert_eq!((canaries(&plain), canaries(&sealed)), (0, 1));
}
