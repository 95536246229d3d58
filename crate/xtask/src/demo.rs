//! `cargo xtask demo`: builds what the pages need and serves them.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{ensure, Context, Result};

use crate::artefacts::Modules;
use crate::setup::Setup;
use crate::step::{join, timed};
use crate::workspace::Workspace;
use crate::{native, pages};

/// Provider options that the caller's arguments override.
const DEFAULTS: [(&str, &str); 4] =
    [("--pages", pages::PAGES), ("--data", ".cache/demo"), ("--writer", "20"), ("--feed-rate", "1")];
/// The wiki's two encrypted streams have data folders beside the first one, with these endings.
/// The wiki looks for them on the two ports after its own.
const WIKIS: [&str; 2] = ["-wiki-2", "-wiki-2-room"];
/// Ready-made lanes for the sample pages. New pages create their own.
const WIKI_LANES: &str = "512";

/// Serves until interrupted. `arguments` go to the provider that serves the pages.
pub fn run(workspace: &Workspace, setup: &Setup, arguments: &[String]) -> Result<()> {
    let (provider, _) = join(
        || timed("provider", || native::build(workspace, native::DEV_PROVIDER)),
        || setup.node().and_then(|_| setup.wasm_toolchain()),
    )?;
    pages::build_pages(workspace, setup, Modules::Quick)?;

    let is_given = |flag: &str| arguments.iter().any(|argument| argument.split('=').next() == Some(flag));
    let defaults = DEFAULTS.into_iter().filter(|(flag, _)| !is_given(flag)).flat_map(<[&str; 2]>::from);
    let all: Vec<&str> = defaults.chain(arguments.iter().map(String::as_str)).collect();
    let (mut main, address) = start(workspace, &provider, &all)?;
    let mut wikis = Vec::new();
    let folder = data_folder(&all).context("`--data` needs a folder")?;
    for (ending, offset) in WIKIS.into_iter().zip(1..) {
        let port = address.port().checked_add(offset).context("the demo needs three consecutive ports")?;
        let (listen, data) = (format!("127.0.0.1:{port}"), format!("{folder}{ending}"));
        let arguments = ["--listen", &listen, "--data", &data, "--encrypted", "--lanes", WIKI_LANES, "--control"];
        wikis.push(start(workspace, &provider, &arguments)?);
    }
    println!("\nOpen http://{address}/ in a browser. Press Ctrl-C to stop.");
    // `wait` would close the pipe that keeps the provider running.
    let _stdin = main.stdin.take();
    let status = main.wait()?;
    ensure!(status.success(), "the provider stopped ({status})");
    Ok(())
}

/// The value of `--data`, without a final slash.
fn data_folder<'a>(arguments: &[&'a str]) -> Option<&'a str> {
    let separate = arguments.iter().copied().skip_while(|argument| *argument != "--data").nth(1);
    let joined = arguments.iter().find_map(|argument| argument.strip_prefix("--data="));
    Some(separate.or(joined)?.trim_end_matches('/'))
}

/// Starts a provider that stops when this process ends, even by `kill -9`, and waits until it listens.
fn start(workspace: &Workspace, provider: &Path, arguments: &[&str]) -> Result<(Child, SocketAddr)> {
    let mut command = Command::new(provider);
    command.current_dir(&workspace.root).args(["serve", "--stop-on-stdin-close"]).args(arguments);
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().context("cannot start the provider")?;
    for line in BufReader::new(child.stdout.take().context("the provider has no output")?).lines() {
        let line = line?;
        match line.split_once("listening on http://") {
            Some((_, address)) => return Ok((child, address.parse()?)),
            None => println!("{line}"),
        }
    }
    anyhow::bail!("the provider did not start; if its port is in use, run `cargo xtask demo --listen 127.0.0.1:PORT`")
}
