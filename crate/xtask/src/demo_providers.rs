//! The three provider processes of the demo: one for the pages, and two for the wiki.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{bail, ensure, Context, Result};

use crate::workspace::Workspace;

/// The wiki's two encrypted streams have data folders beside the first one, with these endings.
/// The wiki looks for them on the two ports after its own.
const WIKIS: [&str; 2] = ["-wiki-2", "-wiki-2-room"];
/// Ready-made lanes for the sample pages. New pages create their own.
const WIKI_LANES: &str = "512";

/// The build of the provider. Both read and write the same data folders.
#[derive(Clone, Copy)]
pub enum Program<'a> {
    /// `remuda dev` of the package. It serves CBQS only.
    WebAssembly,
    /// `remuda-dev-provider serve`, at this path.
    Native(&'a Path),
}

/// Running providers. They stop when this process ends, even by `kill -9`.
pub struct Providers {
    /// Where the pages are served.
    pub address: SocketAddr,
    main: Child,
    wikis: Vec<Child>,
}

impl Providers {
    /// Starts them and waits until they listen. `arguments` go to the one that serves the pages, and name `data`.
    pub fn start(workspace: &Workspace, program: Program<'_>, arguments: &[&str], data: &str) -> Result<Self> {
        let (main, address) = start(workspace, program, arguments)?;
        let mut wikis = Vec::new();
        for (ending, offset) in WIKIS.into_iter().zip(1..) {
            let port = address.port().checked_add(offset).context("the demo needs three consecutive ports")?;
            let (listen, data) = (format!("127.0.0.1:{port}"), format!("{data}{ending}"));
            let arguments = ["--listen", &listen, "--data", &data, "--encrypted", "--lanes", WIKI_LANES, "--control"];
            wikis.push(start(workspace, program, &arguments)?.0);
        }
        Ok(Self { address, main, wikis })
    }

    /// Stops them, and waits until every record is durable.
    pub fn stop(self) -> Result<()> {
        // `Child::wait` first closes the standard input, which asks the provider to stop.
        std::iter::once(self.main).chain(self.wikis).try_for_each(wait)
    }

    /// Serves until the provider of the pages ends.
    pub fn serve(mut self) -> Result<()> {
        let _stdin = self.main.stdin.take();
        wait(self.main)
    }
}

fn wait(mut provider: Child) -> Result<()> {
    let status = provider.wait()?;
    ensure!(status.success(), "the provider stopped ({status})");
    Ok(())
}

fn start(workspace: &Workspace, program: Program<'_>, arguments: &[&str]) -> Result<(Child, SocketAddr)> {
    let (program, subcommand): (&Path, &[&str]) = match program {
        Program::WebAssembly => (Path::new("node"), &["pkg/bin/remuda.mjs", "dev"]),
        Program::Native(path) => (path, &["serve"]),
    };
    let mut command = Command::new(program);
    command.current_dir(&workspace.root).args(subcommand).arg("--stop-on-stdin-close").args(arguments);
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().context("cannot start the provider")?;
    for line in BufReader::new(child.stdout.take().context("the provider has no output")?).lines() {
        let line = line?;
        match line.split_once("listening on http://") {
            Some((_, address)) => return Ok((child, address.parse()?)),
            None => println!("{line}"),
        }
    }
    bail!("the provider did not start; if its port is in use, run `cargo xtask demo --listen 127.0.0.1:PORT`")
}
