//! The npm package as others install it: packed, installed into small projects, each built by its bundler and run.

use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;

use crate::setup::Setup;
use crate::suites::Selection;
use crate::tally::{Runner, Tally};
use crate::workspace::Workspace;
use crate::{playwright, process, tarballs};

/// The projects and what runs them.
const PROJECTS: &str = "tests-wasm/pack";
/// Where they are installed.
const FOLDER: &str = ".cache/pack";
/// The projects that run without `--full`. The rest takes minutes.
const ESSENTIAL: [&str; 11] =
    ["quickstart", "platform", "deploy", "guides", "publint", "types", "node", "command", "plain", "vite", "webpack"];

/// Returns the paths of the package and of this machine's platform package.
pub fn build_tarballs(workspace: &Workspace, setup: &Setup, selection: &Selection) -> Result<Vec<PathBuf>> {
    // A release build of the native programs takes minutes.
    if selection.full {
        tarballs::release(workspace, setup, &[])
    } else {
        tarballs::for_tests(workspace, setup, &workspace.root.join(FOLDER))
    }
}

/// Runs the named projects. Without names it runs the essential ones, or with `--full` all of them.
pub fn run(workspace: &Workspace, setup: &Setup, selection: &Selection, tally: &mut Tally) -> Result<()> {
    let folder = workspace.root.join(FOLDER);
    let tarballs = build_tarballs(workspace, setup, selection)?;
    if cfg!(target_os = "linux") {
        setup.systemd_analyze()?;
    }

    let mut command = Command::new("node");
    command
        .current_dir(&workspace.root)
        .arg(format!("{PROJECTS}/run.mjs"))
        .args(tarballs)
        .arg(folder)
        .args(&selection.filters);
    if selection.filters.is_empty() && !selection.full {
        command.args(ESSENTIAL);
    } else {
        command.env("POSTGRES_BIN", setup.postgres()?);
    }
    playwright::set_environment(&mut command, workspace, setup, selection)?;
    process::run_watched(&mut command, |line| tally.read(Runner::Pack, line))
}
