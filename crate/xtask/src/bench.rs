//! Benchmarks: the same measurements natively, in WebAssembly under Node.js and in a page of Chromium, side by side.
//!
//! All sides print lines `bench: NAME = VALUE UNIT`; those on @noble libraries run beside the wasm.

use std::process::Command;

use anyhow::{ensure, Result};

use crate::artefacts::Modules;
use crate::glue::{Glue, Host};
use crate::setup::Setup;
use crate::wasm::{self, Build};
use crate::workspace::Workspace;
use crate::{pages, playwright, process};

/// The crate whose program `bench` measures natively.
const NATIVE: &str = "remuda-testkit";
/// The npm project of the comparison with Jazz. It is no workspace, so only that benchmark installs it.
const JAZZ: &str = "tests-wasm/jazz";

/// One line of a measuring program.
#[derive(Debug, PartialEq)]
struct Measured {
    name: String,
    value: f64,
    unit: String,
}

/// What to measure.
#[derive(clap::Args)]
pub struct Request {
    /// Only on this side.
    side: Option<Side>,
    /// Of the package: only the files of `tests-wasm/e2e/bench` whose name contains this. Of `chromium`: `peers`.
    file: Option<String>,
}

/// Where something is measured.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Side {
    Native,
    Node,
    Chromium,
    Package,
}

/// Measures natively, under Node.js and in headless Chromium, and prints the three side by side; then what only the whole package
/// in a browser shows: many topics of a backend, memory over many records and connections, and how often the disk is written.
pub fn run(workspace: &Workspace, setup: &Setup, request: &Request) -> Result<()> {
    let is_wanted = |side| request.side.is_none_or(|only| only == side);
    let mut sides = [const { Vec::new() }; 3];
    let [native, node, chromium] = &mut sides;
    if is_wanted(Side::Native) {
        let mut cargo = Command::new("cargo");
        cargo.current_dir(&workspace.root).args(["run", "--locked", "--release", "-p", NATIVE, "--bin", "bench"]);
        *native = measure("native", &mut cargo)?;
    }
    if is_wanted(Side::Node) {
        *node = measure("wasm under Node.js", &mut wasm(workspace, setup, Host::Node, "run.mjs")?)?;
    }
    if is_wanted(Side::Chromium) {
        let mut page = wasm(workspace, setup, Host::Web, "page.mjs")?;
        page.args(&request.file).env("CHROMIUM", setup.chromium()?);
        *chromium = measure("wasm in Chromium", &mut page)?;
    }
    let mut package = Vec::new();
    if is_wanted(Side::Package) {
        if request.file.as_deref().is_none_or(|file| "bench/jazz.ts".contains(file)) {
            install_jazz(setup)?;
        }
        package =
            measure("the package in Chromium", &mut playwright::bench(workspace, setup, request.file.as_deref())?)?;
    }
    print_table(&sides);
    println!();
    package.iter().for_each(|Measured { name, value, unit }| println!("{name:<72} {value:>14} {unit}"));
    Ok(())
}

/// Runs no install script except that of SQLite, which Jazz's server needs.
fn install_jazz(setup: &Setup) -> Result<()> {
    let node = setup.node()?;
    process::run(node.npm().args(["ci", "--ignore-scripts", "--prefix", JAZZ]))?;
    process::run(node.npm().args(["rebuild", "better-sqlite3", "--prefix", JAZZ]))
}

/// The program that measures in wasm on one host.
fn wasm(workspace: &Workspace, setup: &Setup, host: Host, script: &str) -> Result<Command> {
    // It has the SIMD kernels.
    pages::build_package(workspace, setup, Modules::Release)?;
    let compiled = wasm::compile(workspace, setup, Build::Release, &[wasm::BENCH], &[])?;
    let glue =
        Glue { name: "bench", build: Build::Release, host }.make(workspace, setup, compiled.module(wasm::BENCH)?)?;
    let mut node = Command::new("node");
    node.current_dir(&workspace.root).arg(format!("tests-wasm/bench/{script}")).arg(glue);
    Ok(node)
}

/// A line for each measurement, by its name, in the order in which they first come.
fn print_table(sides: &[Vec<Measured>; 3]) {
    println!(
        "\n{:<56} {:>14} {:>14} {:>14} {:>12}  unit",
        "measurement", "native", "Node.js", "Chromium", "page/native"
    );
    let mut printed: Vec<&str> = Vec::new();
    for Measured { name, unit, .. } in sides.iter().flatten() {
        if printed.contains(&name.as_str()) {
            continue;
        }
        printed.push(name);
        let values = sides.each_ref().map(|side| side.iter().find(|it| it.name == *name).map(|it| it.value));
        let cell = |value: Option<f64>| value.map_or("-".to_owned(), |value| format!("{value:.3}"));
        let [native, node, page] = values;
        let ratio = native.zip(page).map(|(native, page)| page / native);
        println!("{name:<56} {:>14} {:>14} {:>14} {:>12}  {unit}", cell(native), cell(node), cell(page), cell(ratio));
    }
}

fn measure(side: &str, command: &mut Command) -> Result<Vec<Measured>> {
    println!("{side}:");
    let mut measured = Vec::new();
    process::run_watched(command, |line| measured.extend(parse(line)))?;
    ensure!(!measured.is_empty(), "{side} printed no line `bench: NAME = VALUE UNIT`");
    Ok(measured)
}

fn parse(line: &str) -> Option<Measured> {
    let (name, rest) = line.strip_prefix("bench: ")?.split_once(" = ")?;
    let (value, unit) = rest.split_once(' ')?;
    Some(Measured { name: name.to_owned(), value: value.parse().ok()?, unit: unit.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::{parse, Measured};

    #[test]
    fn a_measurement_is_read() {
        let expected = Measured { name: "verified records".into(), value: 1234.5, unit: "records/s".into() };
        assert_eq!(parse("bench: verified records = 1234.5 records/s"), Some(expected));
        assert_eq!(parse("warming up"), None);
    }
}
