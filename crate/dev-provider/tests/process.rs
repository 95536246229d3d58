//! A provider as a child process, on the system's clock. `in_thread.rs` has the same interface.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{SystemTime, UNIX_EPOCH};

pub use std::net::TcpStream as Connection;
pub use std::thread::sleep;

/// Milliseconds since 1970.
pub fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970");
    u64::try_from(since.as_millis()).expect("this millennium")
}

/// A running provider. Dropping it is `kill -9`.
pub struct Running(Child);

impl Running {
    /// Starts `serve` with these arguments, and returns its address too.
    pub fn start(data: &Path, arguments: &[&str]) -> (Self, String) {
        let mut child = Command::new(env!("CARGO_BIN_EXE_remuda-dev-provider"))
            .args(["serve", "--listen", "127.0.0.1:0", "--data"])
            .arg(data)
            .args(arguments)
            .stdout(Stdio::piped())
            .spawn()
            .expect("the provider starts");
        let mut line = String::new();
        BufReader::new(child.stdout.take().expect("stdout")).read_line(&mut line).expect("its first line");
        let address = line.trim().rsplit_once("http://").expect("an address").1.to_owned();
        (Self(child), address)
    }

    /// Sends SIGTERM, and waits for a clean end.
    pub fn terminate(mut self) {
        let status = Command::new("kill").args(["-TERM", &self.0.id().to_string()]).status().expect("kill");
        assert!(status.success());
        assert!(self.0.wait().expect("reaped").success(), "a clean end");
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.0.kill().expect("killed");
        self.0.wait().expect("reaped");
    }
}
