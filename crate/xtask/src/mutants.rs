//! `cargo xtask mutants`: changes the verifier's code one expression at a time, and lists the changes that no test notices.

use std::process::Command;

use anyhow::{Context, Result};

use crate::process;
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

/// Runs the verifier's own tests and its conformance vectors against each mutant. Fails if one survives.
pub fn run(workspace: &Workspace, request: &Request) -> Result<()> {
    process::output(Command::new("cargo").args(["mutants", "--version"]))
        .context("cargo-mutants is missing: run `cargo install --locked cargo-mutants@27.1.0`")?;
    let mut cargo = Command::new("cargo");
    cargo.current_dir(&workspace.root).env("CARGO_PROFILE_DEV_DEBUG", "false");
    cargo.args(["mutants", "--package", "remuda-verify", "--cargo-arg=--tests"]);
    cargo.args(["--sharding", "round-robin", "--shard", &request.shard]);
    cargo.arg("--output").arg(workspace.target.join(format!("mutants-{}", request.shard.replace('/', "-of-"))));
    cargo.args(EXCLUDED.iter().flat_map(|file| ["--exclude", file]));
    process::run(cargo.args(&request.arguments).args(["--", "--", "--include-ignored"]))
}
