use std::net::TcpListener;
use std::time::Duration;

use remuda_store::{Catalog, Error, WriteSet};
use remuda_store_postgres::{Database, Settings};

use crate::server::{connect, settings, until, Server};

fn put(value: &str) -> WriteSet {
    [(vec![1], value.into())].into_iter().collect()
}

fn write(database: &Database, name: &str, value: &str) {
    let engine = database.open_or_create(name).unwrap();
    engine.commit(&put(value)).and_then(|()| engine.close()).unwrap();
}

/// `None` while the store cannot be opened.
fn has_loss(database: &Database, name: &str) -> Option<bool> {
    let engine = database.open_or_create(name).ok()?;
    engine.close().ok().map(|()| engine.loss().is_some())
}

#[test]
fn a_store_that_lost_commits_opens_with_its_loss_on_every_process() {
    let server = Server::start();
    let (writer, other) = (connect(&server.url(), "writer"), connect(&server.url(), "other"));
    for name in ["intact", "behind", "removed"] {
        write(&writer, name, "replicated");
    }
    other.remove("removed").unwrap();
    server.stop();
    server.shell("mkdir replica; cp -R data/base data/global data/pg_xact data/pg_multixact data/pg_wal replica");
    server.resume("-c listen_addresses=");
    until(|| has_loss(&other, "intact").is_some() | has_loss(&writer, "intact").is_some());
    until(|| has_loss(&writer, "behind") == Some(false));
    write(&writer, "behind", "lost");
    write(&writer, "missing", "lost");

    server.stop();
    server.shell("for part in $(ls replica); do rm -r data/$part; mv replica/$part data; done");
    server.resume("-c listen_addresses=");
    // Only the writer knows of the loss, so the other process waits for it.
    until(|| other.open("behind").err() == Some(Error::InUse));
    until(|| has_loss(&writer, "intact").is_some());
    let found = ["intact", "behind", "missing", "removed"].map(|name| has_loss(&other, name).unwrap());
    assert_eq!(found, [false, true, true, false]);
    assert_eq!(has_loss(&connect(&server.url(), "new"), "behind"), Some(true));
}

#[test]
fn a_server_that_waits_for_its_standby_confirms_nothing_and_gets_no_more_sessions() {
    let server = Server::start();
    server.sql("CREATE ROLE app LOGIN SUPERUSER");
    let url = server.url().replace("user=test", "user=app");
    let engine = connect(&url, "cancelled").create("a").unwrap();
    let sessions = |condition: &str| format!("FROM pg_stat_activity WHERE usename = 'app' AND {condition}");
    let stalled_url = format!("{url}&application_name=stalled");
    let stalled =
        Database::connect(&Settings { lease: Duration::from_secs(2), connections: 2, ..settings(&stalled_url, "") });
    let stalled = stalled.unwrap();
    server.set("synchronous_standby_names", "absent");
    until(|| stalled.failure().is_some());

    std::thread::scope(|scope| {
        let commit = scope.spawn(|| engine.commit(&put("unreplicated")));
        let waiting = sessions("wait_event = 'SyncRep' AND query LIKE '%remuda_commit%'");
        // PostgreSQL answers each cancelled commit as a success, and the engine must send it again.
        for _ in 0..2 {
            until(|| commit.is_finished() || server.sql(&format!("SELECT pg_cancel_backend(pid) {waiting}")) == "t");
        }
        let mut renewals = std::collections::HashSet::new();
        until(|| {
            let processes = server.sql(&format!("SELECT pid {}", sessions("application_name = 'stalled'")));
            assert!(processes.lines().count() <= 3, "{processes}");
            let waiting = sessions("application_name = 'stalled' AND wait_event = 'SyncRep'");
            renewals.extend(server.sql(&format!("SELECT pid {waiting}")).lines().map(str::to_owned));
            renewals.len() >= 4
        });
        assert!(!commit.is_finished() || commit.join().unwrap().is_err());
        server.set("synchronous_standby_names", "");
    });
    until(|| stalled.failure().is_none());
}

#[test]
fn hosts_that_accept_and_never_answer_are_passed_over() {
    let (server, silent) = (Server::start(), TcpListener::bind("127.0.0.1:0").unwrap());
    let (_line, url) = server.line();
    let silent = silent.local_addr().unwrap();
    let url = url.replace('@', &format!("@{silent},")) + "?connect_timeout=2";
    until(|| Database::connect(&settings(&url, "node")).is_ok());
}
