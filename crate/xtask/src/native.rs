//! Native cargo commands. They all select the same crates, so cargo resolves the same features and compiles each dependency once.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::artifact;
use crate::workspace::Workspace;

/// The provider of the demo and of the browser tests.
pub const PROVIDER: &str = "remuda-dev-provider";

/// Selects no target, because the workspace has no examples, but resolves features as `cargo test` does.
pub const TEST_FEATURES: &str = "--examples";

/// `cargo SUBCOMMAND` for every crate that runs natively.
pub fn cargo(workspace: &Workspace, subcommand: &str) -> Command {
    let mut command = Command::new("cargo");
    command.current_dir(&workspace.root).args([subcommand, "--locked", "--workspace"]);
    for package in workspace.packages.iter().filter(|package| package.is_wasm_only()) {
        command.args(["--exclude", &package.name]);
    }
    command
}

/// Builds one binary with a cargo profile and returns its path.
pub fn build(workspace: &Workspace, name: &str, profile: &str) -> Result<PathBuf> {
    let built = artifact::build(cargo(workspace, "build").args([TEST_FEATURES, "--profile", profile, "--bin", name]))?;
    let mut named = built.into_iter().filter(|artifact| artifact.name == name);
    named.find_map(|artifact| artifact.executable).with_context(|| format!("cargo built no binary named {name}"))
}

/// Builds one binary and returns a command that runs it at the workspace root.
pub fn program(workspace: &Workspace, name: &str) -> Result<Command> {
    let mut command = Command::new(build(workspace, name, "dev")?);
    command.current_dir(&workspace.root);
    Ok(command)
}
