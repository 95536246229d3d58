//! Cargo builds for wasm32. Each build selects several crates at once, so they share their compiled dependencies.

use std::path::PathBuf;

use anyhow::{Context, Result};

use crate::artifact::{self, Artifact};
use crate::setup::Setup;
use crate::step::timed;
use crate::workspace::Workspace;

/// Selecting this crate lets separate builds share their macros and `js-sys`.
pub const WORKSPACE_HACK: &str = "remuda-workspace-hack";

/// How wasm is compiled and post-processed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Build {
    /// As it ships: the profile `release-wasm`, then wasm-opt.
    Release,
    /// As the verifier ships: optimised for size except in hashes and signature tables, with minified glue.
    Small,
    /// The profile `dev`, without LTO or wasm-opt.
    Dev,
}

impl Build {
    fn arguments(self) -> &'static [&'static str] {
        match self {
            Self::Release => &["--profile=release-wasm"],
            // Overrides instead of another profile, which would compile every procedural macro again.
            Self::Small => &[
                "--profile=release-wasm",
                "--config=profile.release-wasm.package.remuda-verify.opt-level='z'",
                "--config=profile.release-wasm.package.curve25519-dalek.opt-level='z'",
            ],
            Self::Dev => &[],
        }
    }
}

/// The output of one cargo build, dependencies included.
pub struct Compiled(pub Vec<Artifact>);

impl Compiled {
    /// The `.wasm` file of a crate.
    pub fn module(&self, package: &str) -> Result<&PathBuf> {
        let mut own = self.0.iter().filter(|artifact| artifact.package == package);
        own.find_map(|artifact| artifact.file("wasm")).with_context(|| format!("cargo built no .wasm for {package}"))
    }
}

/// Compiles the libraries of `packages`, and any further cargo `targets`.
pub fn compile(
    workspace: &Workspace,
    setup: &Setup,
    build: Build,
    packages: &[&str],
    targets: &[&str],
) -> Result<Compiled> {
    let mut cargo = setup.wasm_toolchain()?.cargo(workspace, "build");
    cargo.arg("--lib").args(targets).args(build.arguments()).args(packages.iter().flat_map(|package| ["-p", package]));
    cargo
        .args(["-p", WORKSPACE_HACK])
        .args((build != Build::Small).then(|| format!("--features={WORKSPACE_HACK}/std")));
    timed(&format!("wasm, {build:?}"), || artifact::build(&mut cargo).map(Compiled))
}

/// The crate of the `wasm-bindgen-test` binary.
pub const BROWSER_TESTS: &str = "remuda-tests-wasm";
/// The crate that runs conformance vectors in wasm.
pub const VECTORS: &str = "remuda-tests-wasm-vectors";

/// The crate of `examples/rust-page`.
pub const EXAMPLE: &str = "remuda-wasm-example";

/// Compiles [`BROWSER_TESTS`], [`VECTORS`] and [`EXAMPLE`].
pub fn compile_tests(workspace: &Workspace, setup: &Setup) -> Result<Compiled> {
    compile(workspace, setup, Build::Dev, &[BROWSER_TESTS, VECTORS, EXAMPLE], &["--test", "browser"])
}
