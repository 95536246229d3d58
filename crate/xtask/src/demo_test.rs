//! The `demo` suite: starts `cargo xtask demo` as a user does, and opens its pages in a browser.
//! The pages stay open while the demo changes from the WebAssembly provider to the native one.

use std::io::{self, BufRead, BufReader};
use std::net::TcpListener;
use std::process::{Child, Command, Stdio};

use anyhow::{bail, Context, Result};

use crate::setup::Setup;
use crate::tally::Tally;
use crate::workspace::Workspace;
use crate::{demo, playwright, stamp};

/// Holds the data of this demo, apart from that of the developer's own.
const FOLDER: &str = ".cache/demo-test";
/// The system assigns none of these ports by itself, and no other test uses them.
const PORTS: std::ops::Range<u16> = 9_400..9_900;
/// The browser test prints this line when it has seen the first stage.
const FIRST_STAGE_SEEN: &str = "The first stage works.";

/// Runs the suite. Nothing is built or installed before the demo has printed its address.
pub fn run(workspace: &Workspace, setup: &Setup, tally: &mut Tally) -> Result<()> {
    stamp::remove_dir(&workspace.root.join(FOLDER))?;
    let (listen, data) = (format!("127.0.0.1:{}", free_ports()?), format!("{FOLDER}/data"));
    let mut command = Command::new("cargo");
    command.current_dir(&workspace.root).args(["xtask", "demo", "--listen", &listen, "--data", &data]);
    command.env(demo::HOLD, "1").stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut demo = command.spawn().context("cannot start `cargo xtask demo`")?;
    let outcome = visit(&mut demo, setup, tally);
    demo.kill()?;
    demo.wait()?;
    outcome
}

fn visit(demo: &mut Child, setup: &Setup, tally: &mut Tally) -> Result<()> {
    let mut hold = demo.stdin.take();
    let mut lines = BufReader::new(demo.stdout.take().context("the demo has no output")?).lines();
    let opening = line_starting(&mut lines, "Open ")?;
    let url = opening.split(' ').nth(1).context("the demo printed no address")?;
    setup.chromium()?;
    // The browser tests start after the build, so that their time limits do not cover it.
    line_starting(&mut lines, demo::BUILT)?;
    playwright::demo(setup, url, tally, |line| {
        if line.contains(FIRST_STAGE_SEEN) {
            drop(hold.take());
        }
    })
}

/// The first of three consecutive free ports.
fn free_ports() -> Result<u16> {
    let is_free = |port| TcpListener::bind(("127.0.0.1", port)).is_ok();
    let first = PORTS.step_by(3).find(|&first| (first..first + 3).all(is_free));
    first.with_context(|| format!("the demo needs three consecutive free ports in {PORTS:?}"))
}

/// Prints the demo's output up to the first line that has this start, and returns that line.
fn line_starting(lines: impl Iterator<Item = io::Result<String>>, start: &str) -> Result<String> {
    for line in lines {
        let line = line?;
        println!("{line}");
        if line.starts_with(start) {
            return Ok(line);
        }
    }
    bail!("`cargo xtask demo` ended before it printed {start:?}")
}
