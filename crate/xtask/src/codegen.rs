//! What is generated and checked in. What comes from the .proto file is written by a program of its own, so that nobody else
//! builds what it depends on.

use anyhow::Result;

use crate::workspace::Workspace;
use crate::{native, package_facts, process, version};

/// The program that writes it.
const PACKAGE: &str = "remuda-codegen";

/// Writes it, or only says whether it is up to date.
pub fn run(workspace: &Workspace, check: bool) -> Result<()> {
    version::copy(workspace, check)?;
    package_facts::run(workspace, check)?;
    let mut command = native::program(workspace, PACKAGE)?;
    if check {
        command.arg("--check");
    }
    process::run(&mut command)
}
