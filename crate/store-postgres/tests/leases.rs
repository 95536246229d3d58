use std::time::Duration;

use remuda_store::{Catalog, Error, WriteSet};
use remuda_store_postgres::{Database, Settings};

use crate::server::{connect, settings, until, Server};

fn put(key: u8, value: &str) -> WriteSet {
    [(vec![key], value.into())].into_iter().collect()
}

fn owner(database: &Database, name: &str) -> Option<String> {
    database.owners(&[name.into()]).unwrap().remove(name).map(|owner| owner.address)
}

/// One server for all cases, because starting it takes longer than they do.
#[test]
fn a_store_has_one_writer() {
    let server = Server::start();
    a_replaced_owner_can_neither_write_nor_read(&server);
    one_of_several_processes_gets_the_lease(&server);
    a_commit_whose_answer_is_lost_succeeds(&server);
    a_commit_in_doubt_ends_the_lease(&server);
    a_lease_that_ran_out_stays_lost(&server);
    a_process_does_not_wait_for_its_own_lost_lease(&server);
    a_database_that_lost_commits_ends_the_lease(&server);
    the_size_follows_the_commits(&server);
    an_outage_and_its_end_are_known_before_the_next_renewal_is_due(&server);
}

fn a_replaced_owner_can_neither_write_nor_read(server: &Server) {
    let (first, second) = (connect(&server.url(), "first"), connect(&server.url(), "second"));
    let paused = first.create("replaced").unwrap();
    paused.commit(&put(1, "first")).unwrap();
    assert_eq!(second.open("replaced").err(), Some(Error::InUse));
    assert_eq!(owner(&second, "replaced").as_deref(), Some("first"));
    assert_eq!(second.view("replaced").unwrap().unwrap().commit(&put(1, "view")), Err(Error::InUse));

    // The first process still believes in its lease, as after a pause of its whole machine.
    server.sql("UPDATE remuda_leases SET expires_at = now()");
    let successor = second.open("replaced").unwrap().unwrap();
    assert!(first.holds("replaced") && paused.get(&[2]).is_err());
    assert!(paused.commit(&put(1, "fork")).is_err() && !first.holds("replaced"));
    paused.close().unwrap();
    assert_eq!(owner(&first, "replaced").as_deref(), Some("second"));
    assert_eq!(successor.get(&[1]).unwrap(), Some("first".into()));

    successor.close().unwrap();
    assert!(first.open("replaced").unwrap().is_some());
}

fn one_of_several_processes_gets_the_lease(server: &Server) {
    let databases: Vec<_> = (0..4).map(|_| connect(&server.url(), "node")).collect();
    for round in 0..10 {
        let outcomes: Vec<_> = std::thread::scope(|scope| {
            let attempts =
                databases.iter().map(|database| scope.spawn(move || database.create(&format!("race{round}"))));
            attempts.collect::<Vec<_>>().into_iter().map(|attempt| attempt.join().unwrap().err()).collect()
        });
        assert_eq!(outcomes.iter().flatten().collect::<Vec<_>>(), [&Error::InUse; 3]);
    }
}

fn a_commit_whose_answer_is_lost_succeeds(server: &Server) {
    let (line, url) = server.line();
    let engine = connect(&url, "node").create("repeated").unwrap();
    line.lose_answer(false);
    engine.commit(&put(1, "once")).unwrap();
    assert!(line.is_open(), "no answer was lost");
    engine.commit(&put(2, "next")).unwrap();
    assert_eq!(server.sql("SELECT commits FROM remuda_stores WHERE name = 'repeated'"), "2");
}

fn a_commit_in_doubt_ends_the_lease(server: &Server) {
    let ((line, url), other) = (server.line(), connect(&server.url(), "other"));
    let cut_off = Database::connect(&Settings { lease: Duration::from_secs(3), ..settings(&url, "cut") }).unwrap();
    let engine = cut_off.create("doubt").unwrap();
    line.lose_answer(true);
    assert!(engine.commit(&put(1, "stored")).is_err());
    assert!(!cut_off.holds("doubt") && engine.get(&[1]).is_err());
    until(|| owner(&other, "doubt").is_none() && cut_off.failure().is_some());
    assert_eq!(other.open("doubt").unwrap().unwrap().get(&[1]).unwrap(), Some("stored".into()));
}

fn a_lease_that_ran_out_stays_lost(server: &Server) {
    let late = Settings { lease: Duration::from_secs(2), ..settings(&server.url(), "late") };
    let late = Database::connect(&late).unwrap();
    let engine = late.create("expired").unwrap();
    server.sql("LOCK remuda_leases; SELECT pg_sleep(2)");
    let renewals = || server.sql("SELECT renewal FROM remuda_processes WHERE address = 'late'").parse::<u32>().unwrap();
    let before = renewals();
    until(|| renewals() > before + 1);
    assert!(!late.holds("expired") && engine.commit(&put(1, "late")).is_err());
}

fn a_process_does_not_wait_for_its_own_lost_lease(server: &Server) {
    let (database, other) = (connect(&server.url(), "node"), connect(&server.url(), "other"));
    let engine = database.create("retaken").unwrap();
    engine.commit(&put(1, "kept")).unwrap();
    assert_eq!(database.open("retaken").err(), Some(Error::InUse));
    drop(engine);
    assert_eq!(other.open("retaken").err(), Some(Error::InUse));
    assert_eq!(database.open("retaken").unwrap().unwrap().get(&[1]).unwrap(), Some("kept".into()));
}

fn a_database_that_lost_commits_ends_the_lease(server: &Server) {
    let database = connect(&server.url(), "node");
    let engine = database.create("promoted").unwrap();
    engine.commit(&put(1, "lost")).unwrap();
    server.sql("UPDATE remuda_stores SET commits = 0 WHERE name = 'promoted'");
    assert!(engine.commit(&put(2, "after a hole")).is_err() && !database.holds("promoted"));
    engine.close().unwrap();
    assert!(database.open("promoted").unwrap().unwrap().loss().unwrap().contains("kept 0 of 1"));
}

fn the_size_follows_the_commits(server: &Server) {
    let engine = connect(&server.url(), "node").create("sized").unwrap();
    let mut writes = put(1, &"large".repeat(10_000));
    writes.set(vec![2], Some("kept".into()));
    engine.commit(&writes).unwrap();
    assert_eq!(engine.stored_bytes().unwrap(), 50_004 + 2 * 74);
    // The migration leaves an earlier store so.
    server.sql("UPDATE remuda_stores SET bytes = 0, is_measured = false WHERE name = 'sized'");
    writes.set(vec![1], None);
    engine.commit(&writes).unwrap();
    assert_eq!(engine.stored_bytes().unwrap(), 4 + 74);
    engine.commit(&put(2, "longer")).unwrap();
    assert_eq!(engine.stored_bytes().unwrap(), 6 + 74);
}

fn an_outage_and_its_end_are_known_before_the_next_renewal_is_due(server: &Server) {
    let database = connect(&server.url(), "node");
    server.stop();
    until(|| database.names().is_err() && database.failure().is_some());
    server.resume("-c listen_addresses=");
    until(|| database.failure().is_none());
}
