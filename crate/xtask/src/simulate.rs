//! `cargo xtask simulate`: seeded schedules of latency, loss, cuts, crashes and clock jumps, engine against provider.

use std::process::Command;

use anyhow::Result;

use crate::process;
use crate::tally::{Runner, Tally};
use crate::workspace::Workspace;

/// The crate whose test it is.
const PACKAGE: &str = "remuda-testkit";
/// The crate of the positions of topics.
const TOPICS: &str = "remuda-topics";
/// The tests that run schedules begin with this.
const TESTS: &str = "on_any_schedule";

/// How many, unless said otherwise.
const SCHEDULES: u64 = 10_000;

/// How many.
#[derive(clap::Args)]
pub struct Request {
    /// How many schedules in all.
    #[arg(long, default_value_t = SCHEDULES)]
    pub schedules: u64,
    /// How many schedules of the positions of topics, against their model.
    #[arg(long, default_value_t = 100_000)]
    pub topics: u64,
}

/// What `cargo xtask test --full` runs: topics have schedules among their own tests.
impl Default for Request {
    fn default() -> Self {
        Self { schedules: SCHEDULES, topics: 0 }
    }
}

/// Runs them with a test's assertions at the speed of a release.
pub fn run(workspace: &Workspace, request: &Request, tally: &mut Tally) -> Result<()> {
    for (package, schedules) in [(PACKAGE, request.schedules), (TOPICS, request.topics)] {
        if schedules > 0 {
            let mut cargo = Command::new("cargo");
            cargo.current_dir(&workspace.root).env("REMUDA_SCHEDULES", schedules.to_string());
            cargo.args([
                "test",
                "--locked",
                "--profile",
                "simulation",
                "-p",
                package,
                "--test",
                "integration",
                "--",
                "--nocapture",
                TESTS,
            ]);
            process::run_watched(&mut cargo, |line| tally.read(Runner::Cargo, line))?;
        }
    }
    Ok(())
}
