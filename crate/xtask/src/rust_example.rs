//! `examples/rust-page` is a workspace of its own, so that only these commands download and compile Leptos.

use std::process::Command;

use anyhow::Result;

use crate::glue::{Glue, Host};
use crate::setup::Setup;
use crate::step::timed;
use crate::wasm::{Build, Compiled};
use crate::workspace::Workspace;
use crate::{artifact, lints, process};

const FOLDER: &str = "examples/rust-page";
const PACKAGE: &str = "page";

/// Builds the example into its `dist` folder.
pub fn build(workspace: &Workspace, setup: &Setup) -> Result<()> {
    let mut cargo = command(workspace, setup)?;
    let compiled = timed("the Rust example", || artifact::build(&mut cargo).map(Compiled))?;
    let glue = Glue { name: PACKAGE, build: Build::Dev, host: Host::Web };
    glue.install(workspace, setup, compiled.module(PACKAGE)?, &format!("{FOLDER}/dist"))
}

/// Checks the example's format and lints.
pub fn check(workspace: &Workspace, setup: &Setup) -> Result<()> {
    process::run(Command::new("cargo").current_dir(workspace.root.join(FOLDER)).args(["fmt", "--check"]))?;
    lints::deny_warnings(&mut command(workspace, setup)?)
}

fn command(workspace: &Workspace, setup: &Setup) -> Result<Command> {
    let toolchain = setup.wasm_toolchain()?;
    let mut cargo = Command::new("cargo");
    // Without `--locked`, the example's lock file follows the versions and dependencies of our crates.
    cargo.current_dir(workspace.root.join(FOLDER)).args(["build", "--target", "wasm32-unknown-unknown"]);
    toolchain.select(cargo.env("CARGO_TARGET_DIR", toolchain.target_dir(workspace)));
    // Another compiler than the native one has other lints.
    if toolchain.is_active() {
        lints::enable(&mut cargo);
    }
    Ok(cargo)
}
