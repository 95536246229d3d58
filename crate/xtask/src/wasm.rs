//! Cargo builds for wasm32. Each build selects several crates at once, so they share their compiled dependencies.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::artifact::{self, Artifact};
use crate::setup::{Setup, WasmToolchain};
use crate::step::timed;
use crate::workspace::Workspace;
use crate::{lints, process};

/// Selecting this crate lets separate builds share their macros and `js-sys`.
pub const WORKSPACE_HACK: &str = "remuda-workspace-hack";

/// LLVM counts a module's bytes, but a page downloads it compressed. These options avoid code that compresses badly.
const COMPRESSIBLE: [(&str, &str); 9] = [
    // Inlining merges stack frames, and the offsets in a large frame seldom repeat.
    ("inline-max-stacksize", "16"),
    // A value of several words is copied, filled or compared by one instruction or call, instead of a load and a store for each word.
    ("max-store-memcpy", "1"),
    ("max-store-memmove", "1"),
    ("max-store-memset", "1"),
    ("max-loads-per-memcmp-opt-size", "0"),
    // An address that is computed before a loop needs a local of its own.
    ("disable-machine-licm", "true"),
    // So does each further counter of a loop, and each value that is computed ahead on some paths.
    ("disable-lsr", "true"),
    ("enable-pre", "false"),
    ("enable-load-pre", "false"),
];

/// How wasm is compiled and post-processed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Build {
    /// As it ships: the profile `release-wasm`, then wasm-opt.
    Release,
    /// As the verifier ships: optimised for size except in hashes and signature tables.
    Small,
    /// The profile `dev`, with lints, and without LTO or wasm-opt.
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

/// The command that compiles the libraries of `packages`, and any further cargo `targets`.
pub fn command(
    workspace: &Workspace,
    setup: &Setup,
    build: Build,
    packages: &[impl AsRef<str>],
    targets: &[&str],
) -> Result<Command> {
    let toolchain = setup.wasm_toolchain()?;
    let mut cargo = toolchain.cargo(workspace, "build");
    cargo.arg("--lib").args(targets).args(build.arguments());
    cargo.args(packages.iter().flat_map(|package| ["-p", package.as_ref()])).args(["-p", WORKSPACE_HACK]);
    cargo.args((build != Build::Small).then(|| format!("--features={WORKSPACE_HACK}/std")));
    if build == Build::Release {
        cargo.arg(compressible(&toolchain)?);
    }
    // Another compiler than the native one has other lints.
    if build == Build::Dev && toolchain.is_active() {
        lints::enable(&mut cargo);
    }
    Ok(cargo)
}

/// Cargo's argument for the options of [`COMPRESSIBLE`] that this compiler has. They differ between versions of LLVM.
fn compressible(toolchain: &WasmToolchain) -> Result<String> {
    let help = process::output(toolchain.rustc().arg("-Cllvm-args=--help-list-hidden"))?;
    let known = COMPRESSIBLE.iter().filter(|(name, _)| help.split([' ', '=']).any(|word| word == format!("--{name}")));
    let flags: Vec<_> = known.map(|(name, value)| format!("-Cllvm-args=-{name}={value}")).collect();
    Ok(format!("--config=target.wasm32-unknown-unknown.rustflags={flags:?}"))
}

/// Runs [`command`].
pub fn compile(
    workspace: &Workspace,
    setup: &Setup,
    build: Build,
    packages: &[impl AsRef<str>],
    targets: &[&str],
) -> Result<Compiled> {
    let mut cargo = command(workspace, setup, build, packages, targets)?;
    timed(&format!("wasm, {build:?}"), || artifact::build(&mut cargo).map(Compiled))
}

/// The crate of the `wasm-bindgen-test` binary.
pub const BROWSER_TESTS: &str = "remuda-tests-wasm";
/// The crate that runs conformance vectors in wasm.
pub const VECTORS: &str = "remuda-tests-wasm-vectors";

/// The crate of `tests-wasm/rust-app`.
pub const TEST_APP: &str = "remuda-tests-wasm-app";

/// The crate of the benchmarks.
pub const BENCH: &str = "remuda-tests-wasm-bench";

/// The command that compiles the wasm crates that only `--full` and the benchmarks use.
pub fn tests_command(workspace: &Workspace, setup: &Setup) -> Result<Command> {
    let targets = ["--test=browser", "--features=remuda-tests-wasm/xtask"];
    command(workspace, setup, Build::Dev, &[BROWSER_TESTS, VECTORS, BENCH], &targets)
}

/// Runs [`tests_command`].
pub fn compile_tests(workspace: &Workspace, setup: &Setup) -> Result<Compiled> {
    let mut cargo = tests_command(workspace, setup)?;
    timed("wasm tests", || artifact::build(&mut cargo).map(Compiled))
}
