use remuda_store::{Catalog, WriteSet};
use remuda_store_postgres::Database;

use crate::server::{connect, settings, until, Server};

fn refusal(url: &str) -> String {
    Database::connect(&settings(url, "node")).expect_err("a refusal").to_string()
}

#[test]
fn a_database_that_is_unsafe_or_newer_is_refused() {
    let server = Server::start();
    // Processes that start together apply each migration once.
    std::thread::scope(|scope| (0..4).for_each(|_| drop(scope.spawn(|| connect(&server.url(), "node")))));
    let engine = connect(&server.url(), "node").create("a").unwrap();
    for setting in ["fsync", "synchronous_commit"] {
        for (value, is_durable) in [("off", false), ("on", true)] {
            server.sql(&format!("ALTER SYSTEM SET {setting} = {value}"));
            server.sql("SELECT pg_reload_conf()");
            until(|| engine.commit(&WriteSet::default()).is_ok() == is_durable);
            assert!(is_durable || refusal(&server.url()).contains(&format!("Set {setting} = on")));
        }
    }
    server.sql("CREATE ROLE app LOGIN; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO app");
    server.sql("REVOKE CREATE ON SCHEMA public FROM PUBLIC");
    let limited = server.url().replace("user=test", "user=app");
    connect(&limited, "node").create("b").unwrap().commit(&WriteSet::default()).unwrap();
    server.sql("DELETE FROM remuda_migrations WHERE version > 1");
    assert!(refusal(&limited).contains("has CREATE on their schema"));
    server.sql("INSERT INTO remuda_migrations VALUES (999)");
    assert!(refusal(&server.url()).contains("upgrade the provider"));
}

#[test]
fn a_wrong_url_is_explained_without_its_password() {
    for (url, cause) in [
        ("mysql://app:secret@localhost/app", "expected postgres://"),
        ("postgres://app:secret@localhost:port/app", "port"),
        ("postgres://app:secret@localhost/app?sslmode=sometimes", "verify-full or disable"),
        ("postgres://app:secret@localhost/app?sslrootcert=missing%20file.pem", "missing file.pem"),
    ] {
        let message = refusal(url);
        assert!(message.contains(cause) && !message.contains("secret"), "{url}: {message}");
    }
}
