use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use remuda_store_postgres::{Database, Settings};
use tempfile::TempDir;

/// A server that listens only on a socket in its own folder.
pub struct Server(TempDir);

fn output(command: &mut Command) -> String {
    let output =
        command.output().unwrap_or_else(|error| panic!("{command:?}: {error}. Run `cargo xtask test rust --full`."));
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

fn program(name: &str) -> PathBuf {
    static FOLDER: LazyLock<PathBuf> = LazyLock::new(|| {
        let configured = || output(Command::new("pg_config").arg("--bindir")).into();
        std::env::var_os("POSTGRES_BIN").map_or_else(configured, PathBuf::from)
    });
    FOLDER.join(name)
}

impl Server {
    pub fn start() -> Self {
        let server = Self(TempDir::new().unwrap());
        std::fs::set_permissions(server.0.path(), PermissionsExt::from_mode(0o777)).unwrap();
        output(server.command("initdb").args(["--no-sync", "--auth=trust", "--username=test", "--locale=C"]));
        server.resume("-c listen_addresses=");
        server
    }

    pub fn resume(&self, options: &str) {
        let options = format!("{options} -k {}", self.0.path().display());
        output(self.command("pg_ctl").args(["start", "--log=log", "-o", &options]));
    }

    pub fn stop(&self) {
        output(self.command("pg_ctl").args(["stop", "--mode=fast"]));
    }

    /// Runs a shell script in the server's folder, as its user.
    pub fn shell(&self, script: &str) {
        output(self.command("/bin/sh").args(["-ec", script]));
    }

    pub fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    /// Changes a setting, and waits until new sessions have it.
    pub fn set(&self, setting: &str, value: &str) {
        self.sql(&format!("ALTER SYSTEM SET {setting} = '{value}'"));
        self.sql("SELECT pg_reload_conf()");
        until(|| self.sql(&format!("SHOW {setting}")) == value);
    }

    /// PostgreSQL refuses to run as root.
    fn command(&self, name: &str) -> Command {
        use std::os::unix::process::CommandExt;
        let mut command = Command::new(program(name));
        if self.0.path().metadata().unwrap().uid() == 0 {
            command.uid(65_534).gid(65_534);
        }
        command.current_dir(self.0.path()).env("PGDATA", self.0.path().join("data")).env_remove("PGPORT");
        command
    }

    pub fn url(&self) -> String {
        format!("postgres:///postgres?user=test&host={}", self.0.path().display())
    }

    pub fn sql(&self, sql: &str) -> String {
        output(Command::new(program("psql")).args(["-XAtq", "-v", "ON_ERROR_STOP=1", "-c", sql, &self.url()]))
    }

    /// A line to the server, and a URL that leads through it.
    pub fn line(&self) -> (Line, String) {
        let (listener, line) = (TcpListener::bind("127.0.0.1:0").unwrap(), Line::default());
        let url = format!("postgres://test@{}/postgres", listener.local_addr().unwrap());
        let (socket, fault) = (self.0.path().join(".s.PGSQL.5432"), Arc::clone(&line.0));
        std::thread::spawn(move || {
            for mut near in listener.incoming().flatten().filter(|_| fault.load(Ordering::SeqCst) != Line::CUT) {
                let mut far = UnixStream::connect(&socket).unwrap();
                let (mut from, mut to) = (near.try_clone().unwrap(), far.try_clone().unwrap());
                std::thread::spawn(move || {
                    std::io::copy(&mut from, &mut to).is_ok() && to.shutdown(Shutdown::Both).is_ok()
                });
                let fault = Arc::clone(&fault);
                std::thread::spawn(move || {
                    let mut bytes = [0; 1 << 14];
                    while let Ok(length @ 1..) = far.read(&mut bytes) {
                        if Line::drops(&fault, &bytes[..length]) || near.write_all(&bytes[..length]).is_err() {
                            break;
                        }
                    }
                    near.shutdown(Shutdown::Both).is_ok()
                });
            }
        });
        (line, url)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        output(self.command("pg_ctl").args(["stop", "--mode=immediate"]));
    }
}

/// Loses the answer to the next commit, after the server has applied it.
#[derive(Default)]
pub struct Line(Arc<AtomicU8>);

impl Line {
    const OPEN: u8 = 0;
    const LOSE_ONE: u8 = 1;
    const LOSE_ALL: u8 = 2;
    const CUT: u8 = 3;
    /// A data row with one column, which is true.
    const COMMITTED: &[u8] = b"D\0\0\0\x0b\0\x01\0\0\0\x01\x01";

    pub fn lose_answer(&self, and_cut: bool) {
        self.0.store(if and_cut { Self::LOSE_ALL } else { Self::LOSE_ONE }, Ordering::SeqCst);
    }

    pub fn is_open(&self) -> bool {
        self.0.load(Ordering::SeqCst) == Self::OPEN
    }

    fn drops(fault: &AtomicU8, bytes: &[u8]) -> bool {
        let is_commit = bytes.windows(Self::COMMITTED.len()).any(|window| window == Self::COMMITTED);
        match fault.load(Ordering::SeqCst) {
            Self::LOSE_ONE if is_commit => fault.store(Self::OPEN, Ordering::SeqCst),
            Self::LOSE_ALL if is_commit => fault.store(Self::CUT, Ordering::SeqCst),
            Self::CUT => {}
            _ => return false,
        }
        true
    }
}

/// Its lease does not expire during a test.
pub fn settings(url: &str, address: &str) -> Settings {
    Settings {
        url: url.into(),
        password: None,
        connections: 4,
        lease: Duration::from_secs(600),
        address: address.into(),
    }
}

pub fn connect(url: &str, address: &str) -> Database {
    Database::connect(&settings(url, address)).unwrap()
}

pub fn until(mut holds: impl FnMut() -> bool) {
    let started = Instant::now();
    while !holds() {
        assert!(started.elapsed() < Duration::from_secs(60), "the condition never held");
        std::thread::sleep(Duration::from_millis(20));
    }
}
