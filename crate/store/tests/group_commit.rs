use remuda_store::conformance::{FaultyVolume, Harness};
use remuda_store::{Error, Read, Result, Store, Ticket, Transaction};

fn store() -> (FaultyVolume, Store) {
    let volume = FaultyVolume::default();
    let store = Store::new(volume.connect().create("").unwrap());
    (volume, store)
}

fn increment(transaction: &Transaction<'_>) -> Result<u8> {
    let next = transaction.get(b"count")?.map_or(1, |count| count[0] + 1);
    transaction.put(b"count".to_vec(), vec![next]);
    Ok(next)
}

fn count(store: &Store) -> Option<u8> {
    store.get(b"count").unwrap().map(|count| count[0])
}

#[test]
fn staged_transactions_share_a_commit_and_stay_hidden_before_it() {
    let (_, store) = store();
    let (counts, tickets): (Vec<u8>, Vec<Ticket>) = (0..3).map(|_| store.stage(increment).unwrap()).unzip();
    assert_eq!((counts, count(&store)), (vec![1, 2, 3], None));
    assert_eq!(tickets.iter().map(Ticket::claim).collect::<Vec<_>>(), [true, false, false]);
    tickets.iter().for_each(|ticket| store.commit(ticket).unwrap());
    assert_eq!((count(&store), store.commits()), (Some(3), 1));
}

#[test]
fn a_failed_transaction_leaves_the_others_of_its_commit_alone() {
    let (_, store) = store();
    let (_, ticket) = store.stage(increment).unwrap();
    assert!(store.stage(|transaction| increment(transaction).and(Err::<(), _>(Error::Closed))).is_err());
    store.commit(&ticket).unwrap();
    assert_eq!(count(&store), Some(1));
}

#[test]
fn a_read_of_staged_rows_fails_with_their_commit() {
    let (volume, store) = store();
    let (_, written) = store.stage(increment).unwrap();
    let (seen, read) = store.stage(|transaction| transaction.get(b"count")).unwrap();
    assert_eq!(seen, Some(vec![1]));
    volume.fail_after(Some(0));
    assert!(store.commit(&read).is_err() && store.commit(&written).is_err());
    assert!(store.maintain().is_err() && store.failure().is_some());
    volume.fail_after(None);
    store.maintain().unwrap();
    assert_eq!((store.failure(), store.write(increment)), (None, Ok(1)));
}

#[test]
fn concurrent_writers_lose_no_acknowledged_change_when_commits_fail() {
    let (volume, store) = store();
    let acknowledged: usize = std::thread::scope(|scope| {
        let write = |round: &usize| {
            volume.fail_after(round.is_multiple_of(7).then_some(1));
            store.write(increment).is_ok()
        };
        let writers: Vec<_> = (0..4).map(|_| scope.spawn(move || (1..50).filter(write).count())).collect();
        writers.into_iter().map(|writer| writer.join().unwrap()).sum()
    });
    assert!(store.failed_commits() > 0);
    // A failed checkpoint can suspend reads until the next maintenance.
    volume.fail_after(None);
    store.maintain().unwrap();
    assert_eq!(count(&store).map(usize::from), Some(acknowledged));
}

#[test]
fn an_effect_runs_only_after_a_successful_commit() {
    let ((volume, store), (sender, effects)) = (store(), std::sync::mpsc::channel());
    let stage = |name: &'static str| {
        let sender = sender.clone();
        let work = |transaction: &Transaction<'_>| {
            transaction.after_commit(move || sender.send(name).unwrap());
            increment(transaction)
        };
        store.stage(work).unwrap().1
    };
    volume.fail_after(Some(0));
    assert!(store.commit(&stage("failed")).is_err());
    volume.fail_after(None);
    let tickets = [stage("first"), stage("second")];
    assert_eq!(effects.try_iter().count(), 0);
    store.commit(&tickets[0]).unwrap();
    assert_eq!(effects.try_iter().collect::<Vec<_>>(), ["first", "second"]);
}
