//! Native cargo commands. They all select the same crates, so cargo resolves the same features and compiles each dependency once.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::artifact::{self, Artifact};
use crate::lints;
use crate::workspace::Workspace;

/// The provider of the demo and of the browser tests.
pub const DEV_PROVIDER: &str = "remuda-dev-provider";

/// The provider for real data.
const PROVIDER: &str = "remuda-provider";

/// Selects no target, because the workspace has no examples, but resolves features as `cargo test` does.
pub const TEST_FEATURES: &str = "--examples";

/// `cargo SUBCOMMAND` for every crate that runs natively.
pub fn cargo(workspace: &Workspace, subcommand: &str) -> Command {
    let mut command = Command::new("cargo");
    command.current_dir(&workspace.root).args([subcommand, "--locked", "--workspace"]);
    for package in workspace.packages.iter().filter(|package| package.is_wasm_only()) {
        command.args(["--exclude", &package.name]);
    }
    lints::enable(&mut command);
    command
}

/// Selects the tests of the default tier.
pub const DEFAULT_TESTS: &str = "--tests";
/// Selects the other tests. Their targets have `test = false`, so that [`DEFAULT_TESTS`] leaves them out.
pub const FULL_TESTS: &str = "--test=full";

/// Builds one binary and returns its path.
pub fn build(workspace: &Workspace, name: &str) -> Result<PathBuf> {
    let built = artifact::build(cargo(workspace, "build").args([TEST_FEATURES, "--bin", name]))?;
    executable(&built, name)
}

fn executable(built: &[Artifact], name: &str) -> Result<PathBuf> {
    let mut named = built.iter().filter(|artifact| artifact.name == name);
    let path = named.find_map(|artifact| artifact.executable.clone());
    path.with_context(|| format!("cargo built no binary named {name}"))
}

/// The paths of both provider binaries.
pub struct Providers {
    pub production: PathBuf,
    pub development: PathBuf,
}

impl Providers {
    /// Builds both for tests.
    pub fn build(workspace: &Workspace) -> Result<Self> {
        Self::build_with(cargo(workspace, "build").arg(TEST_FEATURES))
    }

    /// Builds both as they ship, without the features that tests and tools enable. `cargo` takes the arguments of `cargo build`.
    pub fn build_release(cargo: &mut Command) -> Result<Self> {
        Self::build_with(cargo.args(["--locked", "--release", "-p", PROVIDER, "-p", DEV_PROVIDER]))
    }

    fn build_with(cargo: &mut Command) -> Result<Self> {
        let built = artifact::build(cargo.args(["--bin", PROVIDER, "--bin", DEV_PROVIDER]))?;
        Ok(Self { production: executable(&built, PROVIDER)?, development: executable(&built, DEV_PROVIDER)? })
    }

    /// Passes both paths to tests in Node.js.
    pub fn export(&self, command: &mut Command) {
        command.env("REMUDA_PROVIDER", &self.production).env("REMUDA_DEV_PROVIDER", &self.development);
    }
}

/// Builds one binary and returns a command that runs it at the workspace root.
pub fn program(workspace: &Workspace, name: &str) -> Result<Command> {
    let mut command = Command::new(build(workspace, name)?);
    command.current_dir(&workspace.root);
    Ok(command)
}
