//! `cargo xtask check`: what can be judged without running the product.

mod invariants;
pub mod layers;
mod module;
mod provider_layers;
pub mod purity;
mod test_modules;

use std::process::Command;
use std::time::Instant;

use anyhow::{bail, Result};

use crate::artefacts::Modules;
use crate::setup::Setup;
use crate::tally::Tally;
use crate::workspace::Workspace;
use crate::{codegen, native, pages, process, validation, version, wasm};

/// Crates that must run anywhere: no import, no clock, no randomness.
const PURE: [&str; 8] = [
    "remuda-wire",
    "remuda-verify",
    "remuda-position",
    "remuda-session",
    "remuda-client",
    "remuda-streaming",
    "remuda-watchtower",
    "remuda-bps",
];

/// Runs the named checks, or all. It continues after a failure, so one run shows every failure.
pub fn run(workspace: &Workspace, setup: &Setup, names: &[String], tally: &mut Tally) -> Result<()> {
    type Check = fn(&Workspace, &Setup) -> Result<()>;
    let checks: [(&str, Check); 11] = [
        ("format", |workspace, _| {
            process::run(Command::new("cargo").current_dir(&workspace.root).args(["fmt", "--all", "--check"]))
        }),
        ("lint", |_, setup| process::run(setup.node()?.npm().args(["run", "lint"]))),
        ("layers", |workspace, setup| {
            layers::run(workspace)?;
            process::run(setup.node()?.npm().args(["run", "layers"]))
        }),
        ("test-modules", |workspace, _| test_modules::run(workspace)),
        ("version", |workspace, _| version::check(workspace)),
        ("codegen", |workspace, _| codegen::run(workspace, true)),
        ("validation", |workspace, _| validation::run(workspace, true)),
        ("clippy", clippy),
        ("docs", docs),
        ("purity", purity::run),
        ("types", types),
    ];
    if let Some(unknown) = names.iter().find(|name| !checks.iter().any(|(known, _)| known == name)) {
        bail!("there is no check {unknown:?}: use {}", checks.map(|(name, _)| name).join(", "));
    }
    let mut failed = Vec::new();
    for (name, check) in checks.into_iter().filter(|(name, _)| names.is_empty() || names.iter().any(|it| it == name)) {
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

/// `cargo SUBCOMMAND` for every crate that has code for wasm32 only.
fn wasm_cargo(workspace: &Workspace, setup: &Setup, subcommand: &str) -> Result<Command> {
    let mut cargo = setup.wasm_toolchain()?.cargo(workspace, subcommand);
    let packages = workspace.packages.iter().filter(|package| package.is_for_wasm());
    cargo.args(packages.flat_map(|package| ["-p", &package.name])).args(["-p", wasm::WORKSPACE_HACK]);
    Ok(cargo)
}

fn clippy(workspace: &Workspace, setup: &Setup) -> Result<()> {
    process::run(native::cargo(workspace, "clippy").args(["--all-targets", "--", "-D", "warnings"]))?;
    // The lints of another compiler than everyone's are advice.
    let warnings = if setup.wasm_toolchain()?.is_active() { "-D" } else { "-W" };
    process::run(wasm_cargo(workspace, setup, "clippy")?.args(["--lib", "--test", "*", "--", warnings, "warnings"]))
}

fn docs(workspace: &Workspace, setup: &Setup) -> Result<()> {
    let mut native = native::cargo(workspace, "doc");
    native.args(["--lib", native::TEST_FEATURES]);
    [native, wasm_cargo(workspace, setup, "doc")?]
        .iter_mut()
        .try_for_each(|cargo| process::run(cargo.arg("--no-deps").env("RUSTDOCFLAGS", "-D warnings")))
}

/// Type-checks the sources against the declarations that wasm-bindgen generated.
fn types(workspace: &Workspace, setup: &Setup) -> Result<()> {
    let node = pages::build_package(workspace, setup, Modules::Release)?;
    process::run(node.npm().args(["run", "check", "-w", "pkg", "-w", "www"]))?;
    process::run(node.npm().args(["exec", "--", "tsc", "-p", "examples"]))
}
