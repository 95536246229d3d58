//! The samples of the auditor's page, checked in. A program of the testkit makes them.

use anyhow::Result;

use crate::workspace::Workspace;
use crate::{native, process};

/// Where the page finds them.
const FOLDER: &str = "www/public/samples";

/// Writes them, or only says whether they are up to date.
pub fn run(workspace: &Workspace, check: bool) -> Result<()> {
    let mut command = native::program(workspace, "samples")?;
    command.arg(FOLDER);
    if check {
        command.arg("--check");
    }
    process::run(&mut command)
}
