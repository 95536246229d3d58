//! The `promise` suite: the world stories and examples of earlier releases, unchanged, against today's package.

use std::process::Command;

use anyhow::Result;

use crate::setup::Setup;
use crate::suites::Selection;
use crate::tally::{Runner, Tally};
use crate::workspace::Workspace;
use crate::{pages, playwright, process};

/// Runs the suite. The filters are the arguments of its script.
pub fn run(workspace: &Workspace, setup: &Setup, selection: &Selection, tally: &mut Tally) -> Result<()> {
    pages::build_pages(workspace, setup, selection.modules())?;
    let mut command = Command::new("node");
    command.current_dir(&workspace.root).arg("tests-wasm/promise/run.mjs").args(&selection.filters);
    // Test counts are parsed from the output.
    command.env("NO_COLOR", "1").env_remove("FORCE_COLOR");
    if selection.full {
        command.env("NGINX", setup.nginx()?);
    }
    playwright::set_environment(&mut command, workspace, setup, selection)?;
    process::run_watched(&mut command, |line| tally.read(Runner::Vitest, line))
}
