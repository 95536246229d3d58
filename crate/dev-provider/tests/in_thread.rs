//! A provider in the test's own thread, on a virtual clock, behind in-memory connections. `process.rs` has the same interface.
//!
//! Each provider has a paused runtime. It runs only while the test reads, writes or sleeps, and skips to its next timer
//! whenever it is idle. A test therefore sees the same times on a machine of any speed.

use std::cell::{Cell, RefCell};
use std::future::Future;
use std::io::{self, ErrorKind, Read, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use clap::Parser;
use remuda_broker::clock::Clock;
use remuda_dev_provider::server::{BesideSettings, Server};
use remuda_dev_provider::settings::Settings;
use remuda_provider::server::serve_connection;
use tokio::io::{duplex, AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;
use tokio::time::{timeout, Instant};

/// Each write takes this long, so that a test which repeats a request also lets time pass.
const LATENCY: Duration = Duration::from_millis(1);
/// The bytes that a connection buffers in each direction.
const BUFFER_BYTES: usize = 1 << 20;

thread_local! {
    static NOW_MS: Cell<u64> = const { Cell::new(1_900_000_000_000) };
    /// Every provider that this test has started.
    static MACHINES: RefCell<Vec<Weak<Machine>>> = const { RefCell::new(Vec::new()) };
}

/// The virtual time, in milliseconds since 1970.
pub fn now_ms() -> u64 {
    NOW_MS.get()
}

/// Lets every provider run for this long.
pub fn sleep(duration: Duration) {
    NOW_MS.set(now_ms() + millis(duration));
    machines().iter().for_each(|machine| machine.run(async {}));
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).expect("this millennium")
}

fn machines() -> Vec<Rc<Machine>> {
    MACHINES.with_borrow(|all| all.iter().filter_map(Weak::upgrade).collect())
}

/// The arguments of `serve`.
#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    settings: Settings,
    #[command(flatten)]
    beside: BesideSettings,
}

struct Machine {
    runtime: Runtime,
    clock: Clock,
    address: SocketAddr,
    routes: Router,
    stopped: watch::Sender<bool>,
}

impl Machine {
    /// Runs the provider until it has caught up with the test's time, and then until `work` ends.
    fn run<T>(&self, work: impl Future<Output = T>) -> T {
        self.runtime.block_on(async {
            self.clock.sleep(Duration::from_millis(now_ms().saturating_sub(self.clock.now_ms()))).await;
            let result = work.await;
            NOW_MS.set(self.clock.now_ms());
            result
        })
    }
}

/// A running provider. Dropping it ends its tasks at once, as `kill -9` does.
pub struct Running {
    machine: Rc<Machine>,
    server: Server,
}

impl Running {
    /// Starts `serve` with these arguments, and returns its address too. Nothing listens there.
    pub fn start(data: &Path, arguments: &[&str]) -> (Self, String) {
        let data = ["serve", "--data", data.to_str().expect("text")];
        let Arguments { settings, beside } = Arguments::try_parse_from(data.iter().chain(arguments)).expect("options");
        let port = u16::try_from(MACHINES.with_borrow(Vec::len) + 1).expect("few providers");
        let address = SocketAddr::from(([127, 0, 0, 1], port));
        let runtime = Builder::new_current_thread().enable_time().start_paused(true).build().expect("a runtime");
        let (clock, server) = runtime.block_on(async {
            let (started, started_ms) = (Instant::now(), now_ms());
            let clock = Clock::Virtual(Arc::new(move || started_ms + millis(started.elapsed())));
            let server = Server::open(&settings, beside, &address.to_string(), clock.clone(), clock.clone());
            (clock, server.expect("the provider starts"))
        });
        let (routes, stopped) = (server.routes.clone(), watch::Sender::new(false));
        let machine = Rc::new(Machine { runtime, clock, address, routes, stopped });
        MACHINES.with_borrow_mut(|all| all.push(Rc::downgrade(&machine)));
        (Self { machine, server }, address.to_string())
    }

    /// Stops it as SIGTERM does.
    pub fn terminate(mut self) {
        self.machine.run(self.server.close()).expect("a clean end");
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.server.release().expect("the databases close");
    }
}

/// The client's end of a connection, with the methods of a `TcpStream` that the tests use.
#[derive(Debug)]
pub struct Connection {
    machine: Weak<Machine>,
    stream: DuplexStream,
    /// Until a test sets another, this limit ends a read or a write that hangs.
    patience: Cell<Duration>,
}

impl Connection {
    pub fn connect(address: &str) -> io::Result<Self> {
        let machine = machines().into_iter().find(|machine| machine.address.to_string() == address);
        let machine = machine.ok_or(ErrorKind::ConnectionRefused)?;
        let (stream, served) = duplex(BUFFER_BYTES);
        let (routes, stopped) = (machine.routes.clone(), machine.stopped.subscribe());
        machine.runtime.spawn(serve_connection(served, machine.address, routes, stopped));
        Ok(Self { machine: Rc::downgrade(&machine), stream, patience: Cell::new(Duration::from_secs(60)) })
    }

    pub fn set_read_timeout(&self, patience: Option<Duration>) -> io::Result<()> {
        self.patience.set(patience.ok_or(ErrorKind::Unsupported)?);
        Ok(())
    }

    fn machine(&self) -> io::Result<Rc<Machine>> {
        Ok(self.machine.upgrade().ok_or(ErrorKind::ConnectionReset)?)
    }
}

impl Read for Connection {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.machine()?.run(async { timeout(self.patience.get(), self.stream.read(buffer)).await? })
    }
}

impl Write for Connection {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        sleep(LATENCY);
        self.machine()?.run(async { timeout(self.patience.get(), self.stream.write(bytes)).await? })
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
