//! One connection, and the failures of its statements.

use std::collections::HashMap;
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;
use std::time::Duration;

use remuda_store::Error;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinHandle;
use tokio::time::error::Elapsed;
use tokio::time::timeout;
use tokio_postgres::error::{Severity, SqlState};
use tokio_postgres::types::ToSql;
use tokio_postgres::{AsyncMessage, Client, Connection, Row, Statement};

pub(crate) type Parameters<'a> = [&'a (dyn ToSql + Sync)];

/// The server's function that warns when a commit stops waiting for its standby. The warning's text depends on the locale.
const REPLICATION_WAIT: &str = "SyncRepWaitForLSN";

/// A failed statement.
#[derive(Debug)]
pub(crate) struct Failure {
    pub error: Error,
    /// The statement was sent, and its outcome is unknown.
    pub is_in_doubt: bool,
}

impl Failure {
    fn in_doubt(cause: String) -> Self {
        Self { error: Error::Unavailable(cause), is_in_doubt: true }
    }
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
            // A fatal error ends the session, and can come after the commit. A server that became read-only needs a new session too.
            is_in_doubt: error.as_db_error().and_then(|it| it.parsed_severity()) != Some(Severity::Error)
                || error.code() == Some(&SqlState::READ_ONLY_SQL_TRANSACTION),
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

/// An open connection. Dropping it closes the socket.
#[derive(Debug)]
pub(crate) struct Session {
    client: Client,
    statements: HashMap<String, Statement>,
    /// Set before the answer of a commit that was not replicated as configured. PostgreSQL reports such a commit as a success.
    is_unreplicated: Arc<AtomicBool>,
    driver: JoinHandle<()>,
}

impl Session {
    pub fn new<S, T>(client: Client, mut connection: Connection<S, T>) -> Self
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
        T: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let is_unreplicated = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&is_unreplicated);
        let driver = tokio::spawn(async move {
            while let Some(message) = poll_fn(|context| connection.poll_message(context)).await {
                match message {
                    Ok(AsyncMessage::Notice(notice)) if notice.routine() == Some(REPLICATION_WAIT) => {
                        flag.store(true, Ordering::SeqCst);
                    }
                    Ok(AsyncMessage::Notice(notice)) => tracing::warn!("PostgreSQL: {}", notice.message()),
                    Ok(_) => {}
                    Err(error) => return tracing::debug!("a connection ended: {}", describe(&error)),
                }
            }
        });
        Self { client, statements: HashMap::new(), is_unreplicated, driver }
    }

    pub fn is_closed(&self) -> bool {
        self.client.is_closed()
    }

    pub async fn query(
        &mut self,
        sql: &str,
        parameters: &Parameters<'_>,
        deadline: Duration,
    ) -> Result<Vec<Row>, Failure> {
        let Self { client, statements, is_unreplicated, .. } = self;
        let work = async {
            if !statements.contains_key(sql) {
                statements.insert(sql.to_owned(), client.prepare(sql).await?);
            }
            client.query(&statements[sql], parameters).await
        };
        judge(timeout(deadline, work).await, deadline, is_unreplicated)
    }

    /// Runs statements without parameters.
    pub async fn script(&self, sql: &str, deadline: Duration) -> Result<(), Failure> {
        judge(timeout(deadline, self.client.batch_execute(sql)).await, deadline, &self.is_unreplicated)
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.driver.abort();
    }
}

fn judge<T>(
    outcome: Result<Result<T, tokio_postgres::Error>, Elapsed>,
    deadline: Duration,
    is_unreplicated: &AtomicBool,
) -> Result<T, Failure> {
    let late = |_| Failure::in_doubt(format!("PostgreSQL did not answer within {} ms", deadline.as_millis()));
    let outcome = outcome.map_err(late)?;
    if is_unreplicated.swap(false, Ordering::SeqCst) {
        return Err(Failure::in_doubt("PostgreSQL stopped waiting for its synchronous standby".into()));
    }
    Ok(outcome?)
}
