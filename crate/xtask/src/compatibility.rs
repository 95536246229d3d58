//! The `compatibility` suite: the guides, examples and starter of the last release, against today's packages.

use std::process::Command;

use anyhow::Result;

use crate::setup::Setup;
use crate::suites::Selection;
use crate::tally::{Runner, Tally};
use crate::workspace::Workspace;
use crate::{pack, playwright, process};

/// Runs the programs whose name contains a filter, or all of them.
pub fn run(workspace: &Workspace, setup: &Setup, selection: &Selection, tally: &mut Tally) -> Result<()> {
    let tarballs = pack::build_tarballs(workspace, setup, selection)?;
    let mut command = Command::new("node");
    command.current_dir(&workspace.root).arg("tests-wasm/compatibility/run.mjs");
    command.args(tarballs).args(&selection.filters).env("POSTGRES_BIN", setup.postgres()?);
    playwright::set_environment(&mut command, workspace, setup, selection)?;
    playwright::set_wasm_tools(&mut command, workspace, setup)?;
    process::run_watched(&mut command, |line| tally.read(Runner::Compatibility, line))
}
