//! Blocking calls with deadlines, on a pool of asynchronous connections.

use std::future::Future;
use std::sync::LazyLock;
use std::time::Duration;

use deadpool_postgres::{ClientWrapper, Manager, Object, PoolError};
use remuda_store::{Error, Result};
use tokio::runtime::{Builder, Handle, Runtime, RuntimeFlavor};
use tokio::time::timeout;
use tokio_postgres::error::{Severity, SqlState};
use tokio_postgres::types::ToSql;
use tokio_postgres::{Config, Row};
use tokio_postgres_rustls::MakeRustlsConnect;

/// The deadline for getting a connection, and for a statement of ordinary size.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(6);

pub(crate) type Parameters<'a> = [&'a (dyn ToSql + Sync)];

/// Connections have their own runtime, because the caller's may have all its threads waiting for them.
static RUNTIME: LazyLock<std::io::Result<Runtime>> = LazyLock::new(|| {
    let threads = std::thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(4));
    Builder::new_multi_thread().worker_threads(threads).thread_name("postgres").enable_all().build()
});

/// A failed statement.
#[derive(Debug)]
pub(crate) struct Failure {
    pub error: Error,
    /// The statement was sent, and its outcome is unknown.
    pub is_in_doubt: bool,
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        failure.error
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self { error, is_in_doubt: false }
    }
}

impl From<tokio_postgres::Error> for Failure {
    fn from(error: tokio_postgres::Error) -> Self {
        let is_damage = matches!(error.code(), Some(&SqlState::DATA_CORRUPTED | &SqlState::INDEX_CORRUPTED));
        Self {
            // A fatal error ends the session, and can come after the commit.
            is_in_doubt: error.as_db_error().and_then(|it| it.parsed_severity()) != Some(Severity::Error),
            error: if is_damage { Error::Damaged(describe(&error)) } else { Error::Unavailable(describe(&error)) },
        }
    }
}

/// The driver's error with its causes. Its own text names only the kind.
pub(crate) fn describe(error: &tokio_postgres::Error) -> String {
    if let Some(refusal) = error.as_db_error() {
        return format!("PostgreSQL: {}", refusal.message());
    }
    let first: &dyn std::error::Error = error;
    let causes = std::iter::successors(Some(first), |error| error.source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

/// Waits for `work` on this thread. The other tasks of an asynchronous caller move to another thread meanwhile.
fn block_on<T>(work: impl Future<Output = std::result::Result<T, Failure>>) -> std::result::Result<T, Failure> {
    let runtime = RUNTIME.as_ref().map_err(|error| Error::Unavailable(error.to_string()))?;
    if Handle::try_current().is_ok_and(|caller| caller.runtime_flavor() == RuntimeFlavor::MultiThread) {
        return tokio::task::block_in_place(|| runtime.block_on(work));
    }
    runtime.block_on(work)
}

async fn within<T>(
    deadline: Duration,
    work: impl Future<Output = std::result::Result<T, tokio_postgres::Error>>,
) -> std::result::Result<T, Failure> {
    let late = |_| Failure {
        error: Error::Unavailable(format!("PostgreSQL did not answer within {} ms", deadline.as_millis())),
        is_in_doubt: true,
    };
    Ok(timeout(deadline, work).await.map_err(late)??)
}

async fn query(
    client: &ClientWrapper,
    sql: &str,
    parameters: &Parameters<'_>,
    deadline: Duration,
) -> std::result::Result<Vec<Row>, Failure> {
    within(deadline, async { client.query(&client.prepare_cached(sql).await?, parameters).await }).await
}

#[derive(Debug)]
pub(crate) struct Pool(deadpool_postgres::Pool);

impl Pool {
    pub fn new(config: Config, tls: MakeRustlsConnect, size: usize) -> Result<Self> {
        let pool = deadpool_postgres::Pool::builder(Manager::new(config, tls)).max_size(size).build();
        pool.map(Self).map_err(|error| Error::Unavailable(error.to_string()))
    }

    async fn take(&self, deadline: Duration) -> Result<Object> {
        let cause = match timeout(deadline, self.0.get()).await {
            Ok(Ok(client)) => return Ok(client),
            Ok(Err(PoolError::Backend(error))) => describe(&error),
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("none was ready within {} ms", deadline.as_millis()),
        };
        Err(Error::Unavailable(format!("no connection to PostgreSQL: {cause}")))
    }

    /// Runs one statement as its own transaction. It holds no lock while the server waits for this process.
    pub fn query(
        &self,
        sql: &str,
        parameters: &Parameters<'_>,
        deadline: Duration,
    ) -> std::result::Result<Vec<Row>, Failure> {
        block_on(async {
            let client = self.take(deadline.min(TIMEOUT)).await?;
            let rows = query(&client, sql, parameters, deadline).await;
            if rows.as_ref().is_err_and(|failure| failure.is_in_doubt) {
                // The idle connections lead to the same server, and each would fail only at its own deadline.
                drop((Object::take(client), self.0.retain(|_, _| false)));
            }
            rows
        })
    }

    /// A connection for a transaction of several statements.
    pub fn dedicated(&self) -> Result<Connection> {
        Ok(block_on(async { Ok(Connection(Object::take(self.take(TIMEOUT).await?))) })?)
    }
}

/// A connection outside the pool. Dropping it rolls back its transaction.
pub(crate) struct Connection(ClientWrapper);

impl Connection {
    pub fn query(
        &self,
        sql: &str,
        parameters: &Parameters<'_>,
        deadline: Duration,
    ) -> std::result::Result<Vec<Row>, Failure> {
        block_on(query(&self.0, sql, parameters, deadline))
    }

    /// Runs statements without parameters.
    pub fn script(&self, sql: &str, deadline: Duration) -> std::result::Result<(), Failure> {
        block_on(within(deadline, self.0.batch_execute(sql)))
    }
}
