//! Two tabs that plan from the rows in their memory.

use std::rc::Rc;

use remuda_testkit::builder::rows::group;
use remuda_topics::position::recent::{CachingStore, Recent};
use remuda_topics::position::sending::{enqueue, next_send, open_sends, outcome, NextSend, SendOutcome};
use remuda_topics::position::store::TopicStore;
use remuda_wire::Bytes32;

use super::support::{now, store_with_groups, FailingStore, Fault, Script};

fn tabs() -> [CachingStore<Rc<FailingStore>>; 2] {
    let shared = Rc::new(store_with_groups(&[1, 2]));
    [1, 2].map(|writer| CachingStore::new(Rc::clone(&shared), Bytes32([writer; 32])))
}

fn send(tab: &impl TopicStore, to: u8) -> u64 {
    now(enqueue(&Recent(tab), &group(to), b"a")).expect("a store")
}

#[test]
fn a_plan_from_stale_rows_is_made_again() {
    let tabs = tabs();
    assert_eq!([0, 0, 1, 1, 0, 1].map(|tab| send(&tabs[tab], 1)), [1, 2, 3, 4, 5, 6]);
}

#[test]
fn any_read_of_the_disk_shows_the_writes_of_another_tab() {
    let [one, other] = tabs();
    let open = || now(open_sends(&Recent(&one))).expect("a store");
    send(&one, 1);
    assert_eq!(open(), [group(1)]);
    send(&other, 2);
    assert_eq!(open(), [group(1)], "it is read from memory");
    assert_eq!(now(outcome(&one, &group(1), 1)), Ok(SendOutcome::Open(None)));
    assert_eq!(open(), [group(1), group(2)]);
}

#[test]
fn a_commit_of_unknown_outcome_is_read_from_the_disk() {
    let [tab, _] = tabs();
    let next = || now(next_send(&Recent(&tab), &Script::default(), &group(2)));
    send(&tab, 1);
    assert_eq!(next(), Ok(NextSend::None));
    tab.inner().fault.set(Some(Fault::Unheard));
    assert!(now(enqueue(&Recent(&tab), &group(2), b"a")).is_err());
    assert!(matches!(next(), Ok(NextSend::Publish(_))));
}
