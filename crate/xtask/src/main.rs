//! `cargo xtask <command>`: the one entry to everything that builds, checks, tests or serves this project.
//!
//! Every command makes ready what it needs first ([`setup`]), so each works on a fresh clone of a bare machine.

mod artefacts;
mod artifact;
mod audit;
mod bench;
mod check;
mod codegen;
mod compatibility;
mod cost;
mod demo;
mod demo_providers;
mod demo_test;
mod error_codes;
mod fuzz;
mod glue;
mod inputs;
mod lints;
mod mutants;
mod native;
mod pack;
mod package_facts;
mod pages;
mod parts;
mod platform;
mod playwright;
mod process;
mod rust_example;
mod samples;
mod setup;
mod simulate;
mod stamp;
mod step;
mod suites;
mod tally;
mod tarballs;
mod validation;
mod vectors;
mod version;
mod wasm;
mod workspace;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

use crate::artefacts::Modules;
use crate::process::ChildFailed;
use crate::setup::Setup;
use crate::suites::Selection;
use crate::tally::Tally;
use crate::workspace::Workspace;

#[derive(Parser)]
#[command(bin_name = "cargo xtask", about = "Builds, checks, tests and serves Remuda.")]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Make every tool available: wasm32 target, wasm-bindgen, npm packages, headless browsers. Repeatable.
    Setup,
    /// Serve the pages with a development provider until Ctrl-C.
    Demo {
        /// Passed on to the provider, for instance `--lie withhold-record`.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Run the tests: the default tier, all of them with `--full`, those with changed inputs, one suite, or one file.
    Test(suites::Request),
    /// Formatting, layers, lints, generated files and TypeScript's types.
    Check,
    /// Only the check that crates name what they may.
    Layers,
    /// Only the check that pure crates need nothing of their host.
    Purity,
    /// Write crate/VALIDATION.md: rule by rule, what refuses its violation and what shows it.
    Validation {
        /// Only check that every rule is accounted for.
        #[arg(long)]
        check: bool,
    },
    /// Write what is generated and checked in: from the .proto file, and the codes and limits of the npm package.
    Codegen {
        /// Only say whether it is up to date.
        #[arg(long)]
        check: bool,
    },
    /// Write the samples of the auditor's page.
    Samples {
        /// Only say whether they are up to date.
        #[arg(long)]
        check: bool,
    },
    /// Run conformance vectors.
    Vectors(vectors::Request),
    /// Judge an audit file; the exit code is the verdict.
    Audit(audit::Request),
    /// Thousands of seeded schedules of faults and crashes against the client's engine.
    Simulate(simulate::Request),
    /// Any bytes at all against every decoder and the auditor; what crashes is kept in fuzz/fixtures.
    Fuzz(fuzz::Request),
    /// Run cargo-mutants on the verifier, in shards.
    Mutants(mutants::Request),
    /// Build the wasm that ships, with its glue, into pkg/generated.
    Wasm {
        /// Unless those modules are up to date, use the development build, which compiles quickly and is larger.
        #[arg(long)]
        quick: bool,
    },
    /// Write the tarballs of the npm package and of this machine's platform package into dist.
    Package {
        /// Only build the npm package in pkg: no native programs and no tarballs.
        #[arg(long)]
        build_only: bool,
        /// Also write the platform package of this target, such as aarch64-unknown-linux-gnu. Repeatable.
        #[arg(long = "target", value_name = "TRIPLE", conflicts_with = "build_only")]
        targets: Vec<String>,
    },
    /// Build examples/rust-page.
    RustExample,
    /// Run the wasm test suites in a headless browser.
    Browser(Selection),
    /// Drive the pages in headless Chromium against a real provider.
    E2e {
        /// Passed on to the test runner.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Pack the npm package, install it into small projects of every bundler, and run each.
    Pack {
        /// Only these, as `tests-wasm/pack/run.mjs` names them.
        names: Vec<String>,
    },
    /// Take the pictures of the README anew, from the end-to-end tests.
    Pictures,
    /// Measure natively, in wasm under Node.js and in headless Chromium; then the package: many topics of a backend
    /// (`REMUDA_TOPICS`), memory over a million records (`REMUDA_RECORDS`) and a thousand connections (`REMUDA_CONNECTIONS`), and
    /// syncs for each strict commit.
    Bench(bench::Request),
    /// Print the sizes of the generated wasm and glue.
    Size,
}

fn main() -> ExitCode {
    match run(Cli::parse().command) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            // A child's own exit code is the most precise thing that we can say to a caller.
            ExitCode::from(error.downcast_ref::<ChildFailed>().map_or(1, ChildFailed::exit_code))
        }
    }
}

fn run(command: Command) -> anyhow::Result<()> {
    let workspace = &Workspace::find()?;
    let setup = &Setup::new(workspace);
    let tally = &mut Tally::default();
    match command {
        Command::Setup => setup.everything(),
        Command::Demo { arguments } => demo::run(workspace, setup, &arguments),
        Command::Test(request) => suites::run(workspace, setup, &request),
        Command::Check => check::run(workspace, setup, &Selection::default(), tally),
        Command::Layers => check::layers::run(workspace),
        Command::Purity => check::purity::run(workspace, setup),
        Command::Validation { check } => validation::run(workspace, check),
        Command::Codegen { check } => codegen::run(workspace, check),
        Command::Samples { check } => samples::run(workspace, check),
        Command::Vectors(request) => vectors::run(workspace, setup, &request, tally),
        Command::Audit(request) => audit::run(workspace, &request),
        Command::Simulate(request) => simulate::run(workspace, &request, tally),
        Command::Fuzz(request) => fuzz::run(workspace, &request, tally),
        Command::Mutants(request) => mutants::run(workspace, &request),
        Command::Wasm { quick } => {
            artefacts::build(workspace, setup, if quick { Modules::Quick } else { Modules::Release })?;
            artefacts::print_sizes(workspace)
        }
        Command::Package { build_only: true, .. } => pages::build_package(workspace, setup, Modules::Release).map(drop),
        Command::Package { targets, .. } => {
            tarballs::release(workspace, setup, &targets)?.iter().for_each(|path| println!("{}", path.display()));
            Ok(())
        }
        Command::RustExample => rust_example::build(workspace, setup),
        Command::Browser(selection) => playwright::browser(workspace, setup, &selection, tally),
        Command::E2e { arguments } => {
            playwright::e2e(workspace, setup, &Selection { filters: arguments, ..Selection::default() }, tally)
        }
        Command::Pictures => playwright::pictures(workspace, setup, tally),
        Command::Pack { names } => {
            pack::run(workspace, setup, &Selection { full: true, engine: None, filters: names }, tally)
        }
        Command::Bench(request) => bench::run(workspace, setup, &request),
        Command::Size => artefacts::print_sizes(workspace),
    }
}
