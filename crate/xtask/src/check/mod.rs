//! `cargo xtask check`: what can be judged without running the product.

mod invariants;
pub mod layers;
mod provider_layers;
pub mod purity;
mod test_modules;

use std::process::Command;
use std::time::Instant;

use anyhow::{bail, Result};

use crate::artefacts::{self, Modules};
use crate::setup::Setup;
use crate::step::join;
use crate::suites::Selection;
use crate::tally::Tally;
use crate::workspace::Workspace;
use crate::{codegen, lints, native, pages, process, rust_example, validation, version, wasm};

/// Crates that must run anywhere: no import, no clock, no randomness.
const PURE: [&str; 9] = [
    "remuda-wire",
    "remuda-verify",
    "remuda-position",
    "remuda-session",
    "remuda-client",
    "remuda-topics",
    "remuda-streaming",
    "remuda-watchtower",
    "remuda-bps",
];

/// The checks that need a build of their own. They run by name or with `--full`.
const FULL_ONLY: [&str; 5] = ["clippy-full", "docs", "features", "purity", "rust-example"];

/// Runs the named checks, or those of the tier. It continues after a failure, so one run shows every failure.
pub fn run(workspace: &Workspace, setup: &Setup, selection: &Selection, tally: &mut Tally) -> Result<()> {
    type Check<'a> = &'a dyn Fn(&Workspace, &Setup) -> Result<()>;
    let names = &selection.filters;
    let checks: [(&str, Check); 14] = [
        ("format", &|workspace, _| {
            process::run(Command::new("cargo").current_dir(&workspace.root).args(["fmt", "--all", "--check"]))
        }),
        ("lint", &|_, setup| process::run(setup.node()?.npm().args(["run", "lint"]))),
        ("layers", &|workspace, setup| {
            layers::run(workspace)?;
            process::run(setup.node()?.npm().args(["run", "layers"]))
        }),
        ("test-modules", &|workspace, _| test_modules::run(workspace)),
        ("version", &|workspace, _| version::check(workspace)),
        ("codegen", &|workspace, _| codegen::run(workspace, true)),
        ("validation", &|workspace, _| validation::run(workspace, true)),
        ("clippy", &clippy),
        ("clippy-full", &clippy_full),
        ("docs", &docs),
        ("features", &features),
        ("purity", &purity::run),
        ("rust-example", &rust_example::check),
        ("types", &|workspace, setup| types(workspace, setup, selection.modules())),
    ];
    if let Some(unknown) = names.iter().find(|name| !checks.iter().any(|(known, _)| known == name)) {
        bail!("there is no check {unknown:?}: use {}", checks.map(|(name, _)| name).join(", "));
    }
    let mut failed = Vec::new();
    let is_selected = |name: &str| match names.as_slice() {
        [] => selection.full || !FULL_ONLY.contains(&name),
        names => names.iter().any(|it| it == name),
    };
    for (name, check) in checks.into_iter().filter(|(name, _)| is_selected(name)) {
        let started = Instant::now();
        println!("--- {name}");
        if let Err(error) = check(workspace, setup) {
            println!("error: {error:#}");
            failed.push(name);
            tally.failed += 1;
        } else {
            tally.passed += 1;
        }
        println!("--- {name} ({:.1} s)", started.elapsed().as_secs_f64());
    }
    if failed.is_empty() {
        return Ok(());
    }
    bail!("failed: {}", failed.join(", "))
}

/// Reads the lints of the builds that the demo and the Rust tests use.
fn clippy(workspace: &Workspace, setup: &Setup) -> Result<()> {
    lints::deny_warnings(native::cargo(workspace, "test").args(["--no-run", native::DEFAULT_TESTS]))?;
    artefacts::dev_commands(workspace, setup)?.iter_mut().try_for_each(lints::deny_warnings)
}

/// Reads the lints of the builds that only `--full` uses.
fn clippy_full(workspace: &Workspace, setup: &Setup) -> Result<()> {
    lints::deny_warnings(native::cargo(workspace, "test").args(["--no-run", native::FULL_TESTS]))?;
    lints::deny_warnings(&mut wasm::tests_command(workspace, setup)?)
}

fn wasm_crates(workspace: &Workspace) -> impl Iterator<Item = &str> {
    workspace.packages.iter().filter(|package| package.is_for_wasm()).map(|package| package.name.as_str())
}

fn docs(workspace: &Workspace, setup: &Setup) -> Result<()> {
    let mut native = native::cargo(workspace, "doc");
    native.args(["--lib", native::TEST_FEATURES]);
    let mut wasm = setup.wasm_toolchain()?.cargo(workspace, "doc");
    wasm.args(wasm_crates(workspace).chain([wasm::WORKSPACE_HACK]).flat_map(|name| ["-p", name]));
    [native, wasm]
        .iter_mut()
        .try_for_each(|cargo| process::run(cargo.arg("--no-deps").env("RUSTDOCFLAGS", "-D warnings")))
}

/// Checks each wasm crate alone. In a shared build, a crate can use a feature that only another one declares.
fn features(workspace: &Workspace, setup: &Setup) -> Result<()> {
    let toolchain = setup.wasm_toolchain()?;
    wasm_crates(workspace).try_for_each(|name| {
        process::run(toolchain.cargo(workspace, "check").args(["--lib", "-p", name, "-p", wasm::WORKSPACE_HACK]))
    })
}

/// Type-checks the sources against the declarations that wasm-bindgen generated.
fn types(workspace: &Workspace, setup: &Setup, modules: Modules) -> Result<()> {
    let node = pages::build_package(workspace, setup, modules)?;
    let check = |project: &str| {
        let mut tsc = node.program("tsc");
        tsc.current_dir(&workspace.root).args(["-p", project, "--noEmit", "--incremental", "--tsBuildInfoFile"]);
        process::run(tsc.arg(workspace.target.join("tsc").join(project)))
    };
    join(|| check("pkg").and_then(|()| check("examples")), || check("www")).map(drop)
}
