//! `cargo xtask mutants`: changes the verifier's code one expression at a time, and lists the changes that no test notices.

use std::path::Path;
use std::process::Command;

use anyhow::{ensure, Context, Result};

use crate::process::{self, ChildFailed};
use crate::stamp;
use crate::workspace::Workspace;

/// Files that format or store values, and judge nothing.
const EXCLUDED: [&str; 3] = ["json.rs", "sorted.rs", "secret.rs"];

/// Which mutants to run.
#[derive(clap::Args)]
pub struct Request {
    /// Run part K of N, counted from zero. Each part samples every file.
    #[arg(long, value_name = "K/N", default_value = "0/1")]
    shard: String,
    /// Passed on to cargo-mutants, for instance `-- --file claim.rs` or `-- --iterate`.
    #[arg(last = true)]
    arguments: Vec<String>,
}

/// Tests every mutant with the vectors and the quick tests, then the survivors with all tests. Fails if one survives both.
pub fn run(workspace: &Workspace, request: &Request) -> Result<()> {
    process::output(Command::new("cargo").args(["mutants", "--version"]))
        .context("cargo-mutants is missing: run `cargo install --locked cargo-mutants@27.1.0`")?;
    let output = workspace.target.join(format!("mutants-{}", request.shard.replace('/', "-of-")));
    let mutants = || {
        let mut cargo = Command::new("cargo");
        cargo.current_dir(&workspace.root).args(["mutants", "--package=remuda-verify", "--profile=mutants"]);
        cargo.env("REMUDA_FULL", "1");
        cargo
    };
    let mut quick = mutants();
    quick.args(["--cargo-arg=--test=integration", "--sharding=round-robin", "--shard", &request.shard]);
    quick.arg("--output").arg(&output).args(EXCLUDED.iter().flat_map(|file| ["--exclude", file]));
    run_pass(quick.args(&request.arguments).args([
        "--",
        "--",
        "--include-ignored",
        "--skip=folding::",
        "--skip=attacks::batch::",
        "--skip=signatures::",
        "--skip=lookahead::",
    ]))?;
    let first = survivors(&output)?;
    if first.is_empty() {
        return Ok(());
    }
    let (mut thorough, output) = (mutants(), output.join("survivors"));
    thorough.arg("--cargo-arg=--tests").arg("--output").arg(&output);
    run_pass(thorough.args(first.lines().map(|name| format!("--re=^{}$", name.escape_unicode()))))?;
    let left = survivors(&output)?;
    ensure!(left.is_empty(), "no test notices these changes:\n{left}");
    Ok(())
}

/// cargo-mutants exits with 2 after a survivor, and with 3 after a mutant that made a test hang.
fn run_pass(command: &mut Command) -> Result<()> {
    let is_result = |failed: &ChildFailed| matches!(failed.exit_code(), 2 | 3);
    process::run(command).or_else(|error| if error.downcast_ref().is_some_and(is_result) { Ok(()) } else { Err(error) })
}

fn survivors(output: &Path) -> Result<String> {
    Ok(String::from_utf8(stamp::read(&output.join("mutants.out/missed.txt"))?)?)
}
