//! Blocking calls with deadlines, on a pool of asynchronous connections.

use std::cell::RefCell;
use std::future::Future;
use std::sync::{Arc, LazyLock, OnceLock};
use std::thread::Thread;
use std::time::Duration;

use deadpool::managed::{self, Metrics, Object, PoolError, RecycleError, RecycleResult};
use remuda_store::{Error, Result};
use tokio::runtime::{Builder, Handle, Runtime, RuntimeFlavor};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_postgres::Row;

use crate::hosts::{Hosts, Slot};
use crate::session::{Failure, Parameters, Session};

/// The deadline for getting a connection, and for a statement of ordinary size.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(6);

type Outcome<T> = std::result::Result<T, Failure>;

/// Connections have their own runtime, because the caller's may have all its threads waiting for them.
static RUNTIME: LazyLock<std::io::Result<Runtime>> = LazyLock::new(|| {
    let threads = std::thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(4));
    Builder::new_multi_thread().worker_threads(threads).thread_name("postgres").enable_all().build()
});

/// Waits for `work` on this thread. The other tasks of an asynchronous caller move to another thread meanwhile.
fn block_on<T>(work: impl Future<Output = Outcome<T>>) -> Outcome<T> {
    let runtime = RUNTIME.as_ref().map_err(|error| Error::Unavailable(error.to_string()))?;
    if Handle::try_current().is_ok_and(|caller| caller.runtime_flavor() == RuntimeFlavor::MultiThread) {
        return tokio::task::block_in_place(|| runtime.block_on(work));
    }
    runtime.block_on(work)
}

struct Manager {
    hosts: Arc<Hosts>,
    slots: Vec<Arc<Semaphore>>,
    watcher: OnceLock<Thread>,
}

impl managed::Manager for Manager {
    type Type = (Session, Slot);
    type Error = String;

    async fn create(&self) -> std::result::Result<Self::Type, String> {
        self.hosts.connect(&self.slots).await.inspect_err(|_| self.watcher.get().into_iter().for_each(Thread::unpark))
    }

    async fn recycle(&self, (session, _): &mut Self::Type, _: &Metrics) -> RecycleResult<String> {
        (!session.is_closed()).then_some(()).ok_or(RecycleError::message("the connection is closed"))
    }
}

/// At most a fixed number of sessions on each host, including those that the server has not ended yet.
pub(crate) struct Pool(managed::Pool<Manager>);

impl std::fmt::Debug for Pool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Pool").field(&self.0.status()).finish()
    }
}

impl Pool {
    pub fn new(hosts: &Arc<Hosts>, size: usize) -> Result<Self> {
        let manager = Manager { hosts: Arc::clone(hosts), slots: hosts.slots(size), watcher: OnceLock::new() };
        let pool = managed::Pool::builder(manager).max_size(size).build();
        pool.map(Self).map_err(|error| Error::Unavailable(error.to_string()))
    }

    /// Unparks `thread` whenever a connection cannot be made. Only the first call counts.
    pub fn wake_on_failure(&self, thread: &Thread) {
        self.0.manager().watcher.get_or_init(|| thread.clone());
    }

    async fn take(&self) -> Result<Object<Manager>> {
        let deadline = TIMEOUT.max(self.0.manager().hosts.longest().saturating_add(Duration::from_secs(1)));
        let cause = match timeout(deadline, self.0.get()).await {
            Ok(Ok(client)) => return Ok(client),
            Ok(Err(PoolError::Backend(cause))) => cause,
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("none was ready within {} ms", deadline.as_millis()),
        };
        Err(Error::Unavailable(format!("no connection to PostgreSQL: {cause}")))
    }

    /// Runs one statement as its own transaction. It holds no lock while the server waits for this process.
    pub fn query(&self, sql: &str, parameters: &Parameters<'_>, deadline: Duration) -> Outcome<Vec<Row>> {
        block_on(async {
            let mut client = self.take().await?;
            let rows = client.0.query(sql, parameters, deadline).await;
            if rows.as_ref().is_err_and(|failure| failure.is_in_doubt) {
                Object::take(client).1.abandon();
                // The idle connections lead to the same server, and each would fail only at its own deadline.
                self.0.retain(|_, _| false).removed.into_iter().for_each(|(_, slot)| slot.abandon());
            }
            rows
        })
    }

    /// A connection for a transaction of several statements.
    pub fn dedicated(&self) -> Result<Connection> {
        let (session, slot) = block_on(async { Ok(Object::take(self.take().await?)) })?;
        Ok(Connection { session: RefCell::new(session), slot: Some(slot) })
    }
}

/// A connection that does not return to its pool. Dropping it rolls back its transaction.
pub(crate) struct Connection {
    session: RefCell<Session>,
    slot: Option<Slot>,
}

impl Connection {
    pub fn query(&self, sql: &str, parameters: &Parameters<'_>, deadline: Duration) -> Outcome<Vec<Row>> {
        block_on(self.session.borrow_mut().query(sql, parameters, deadline))
    }

    /// Runs statements without parameters.
    pub fn script(&self, sql: &str, deadline: Duration) -> Outcome<()> {
        block_on(self.session.borrow().script(sql, deadline))
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.slot.take().into_iter().for_each(Slot::abandon);
    }
}
