//! The npm package as others install it: packed, installed into small projects, each built by its bundler and run.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result};

use crate::artefacts::Modules;
use crate::setup::Setup;
use crate::suites::Selection;
use crate::tally::{Runner, Tally};
use crate::workspace::Workspace;
use crate::{pages, playwright, process};

/// The projects and what runs them.
const PROJECTS: &str = "tests-wasm/pack";
/// Where they are installed.
const FOLDER: &str = ".cache/pack";
/// What belongs to every test run; the rest takes minutes.
const ESSENTIAL: [&str; 7] = ["quickstart", "publint", "types", "node", "command", "plain", "vite"];

/// Runs the named projects. Without names it runs the essential ones, or with `--full` all of them.
pub fn run(workspace: &Workspace, setup: &Setup, selection: &Selection, tally: &mut Tally) -> Result<()> {
    let node = pages::build_package(workspace, setup, Modules::Release)?;
    let folder = workspace.root.join(FOLDER);
    fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
    let packed =
        process::output(node.npm().args(["pack", "-w", "pkg", "--silent", "--pack-destination"]).arg(&folder))?;
    let tarball = folder.join(packed.lines().last().context("npm pack named no file")?);

    let mut command = Command::new("node");
    command
        .current_dir(&workspace.root)
        .arg(format!("{PROJECTS}/run.mjs"))
        .arg(tarball)
        .arg(folder)
        .args(&selection.filters);
    if selection.filters.is_empty() && !selection.full {
        command.args(ESSENTIAL);
    }
    playwright::set_environment(&mut command, workspace, setup, selection)?;
    process::run_watched(&mut command, |line| tally.read(Runner::Pack, line))
}
