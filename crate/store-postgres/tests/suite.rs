use std::sync::Arc;

use remuda_store::conformance::{self, Harness};
use remuda_store::Catalog;

use crate::server::{connect, Server};

/// A sequence counts the commits, because a rollback does not undo it.
const FAULTS: &str = "
    CREATE SEQUENCE successes MINVALUE -1000000 MAXVALUE 1000000 INCREMENT -1;
    CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN
        IF nextval('successes') < 0 THEN RAISE disk_full; END IF;
        RETURN NULL;
    END $$;
    CREATE TRIGGER fail AFTER INSERT ON remuda_rows EXECUTE FUNCTION fail()";

struct Emptied<'a>(&'a Server);

impl Harness for Emptied<'_> {
    fn connect(&self) -> Arc<dyn Catalog> {
        Arc::new(connect(&self.0.url(), "node"))
    }

    fn fail_after(&self, successes: Option<usize>) {
        self.0.sql(&format!("SELECT setval('successes', {})", successes.unwrap_or(1_000_000)));
    }

    fn crash(&self) {
        self.0.sql("UPDATE remuda_leases SET expires_at = now()");
    }
}

#[test]
fn the_postgresql_engine_conforms() {
    let server = Server::start();
    connect(&server.url(), "node");
    server.sql(FAULTS);
    conformance::run(|| {
        server.sql("TRUNCATE remuda_stores, remuda_leases, remuda_rows; ALTER SEQUENCE successes RESTART");
        Emptied(&server)
    });
}
