//! The `demo` suite: starts `cargo xtask demo` as a user does, and opens its page in a browser.

use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::process::{Command, Stdio};

use anyhow::{bail, Context, Result};

use crate::setup::Setup;
use crate::tally::Tally;
use crate::workspace::Workspace;
use crate::{playwright, stamp};

/// Holds the data of this demo, apart from that of the developer's own.
const FOLDER: &str = ".cache/demo-test";
/// The system assigns none of these ports by itself, and no other test uses them.
const PORTS: std::ops::Range<u16> = 9_400..9_900;

/// Runs the suite. Nothing is built or installed before the demo has printed its address.
pub fn run(workspace: &Workspace, setup: &Setup, tally: &mut Tally) -> Result<()> {
    stamp::remove_dir(&workspace.root.join(FOLDER))?;
    let (listen, data) = (format!("127.0.0.1:{}", free_ports()?), format!("{FOLDER}/data"));
    let mut command = Command::new("cargo");
    command.current_dir(&workspace.root).args(["xtask", "demo", "--listen", &listen, "--data", &data]);
    let mut demo = command.stdout(Stdio::piped()).spawn().context("cannot start `cargo xtask demo`")?;
    let mut output = BufReader::new(demo.stdout.take().context("the demo has no output")?);
    let outcome = printed_url(&mut output).and_then(|url| playwright::demo(setup, &url, tally));
    demo.kill()?;
    demo.wait()?;
    outcome
}

/// The first of three consecutive free ports.
fn free_ports() -> Result<u16> {
    let is_free = |port| TcpListener::bind(("127.0.0.1", port)).is_ok();
    let first = PORTS.step_by(3).find(|&first| (first..first + 3).all(is_free));
    first.with_context(|| format!("the demo needs three consecutive free ports in {PORTS:?}"))
}

fn printed_url(output: impl BufRead) -> Result<String> {
    for line in output.lines() {
        let line = line?;
        println!("{line}");
        if let Some((url, _)) = line.strip_prefix("Open ").and_then(|rest| rest.split_once(' ')) {
            return Ok(url.to_owned());
        }
    }
    bail!("`cargo xtask demo` ended before it printed an address")
}
