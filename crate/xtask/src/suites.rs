//! `cargo xtask test`: runs the suites and closes with their durations and one line of counts.

use std::process::Command;
use std::time::Instant;

use anyhow::{ensure, Result};
use clap::ValueEnum;

use crate::artefacts::Modules;
use crate::parts::Part;
use crate::setup::{Engine, Setup};
use crate::step::{join, timed};
use crate::tally::{Runner, Tally};
use crate::workspace::Workspace;
use crate::{check, fuzz, native, pack, pages, playwright, process, simulate, vectors};

/// Arguments of `cargo xtask test`.
#[derive(clap::Args)]
pub struct Request {
    /// Run only this suite.
    suite: Option<Suite>,
    /// Run one part of `--full`.
    #[arg(long, conflicts_with = "suite")]
    part: Option<Part>,
    #[command(flatten)]
    selection: Selection,
}

/// Which tests of a suite run.
#[derive(clap::Args, Default)]
pub struct Selection {
    /// Add 10,000 schedules, long kill runs, Firefox, WebKit and all bundlers.
    #[arg(long)]
    pub full: bool,
    /// Run the cross-browser tests in this engine only.
    #[arg(long)]
    pub engine: Option<Engine>,
    /// File or test names, passed to the suite's runner. Put the runner's own flags after `--`.
    pub filters: Vec<String>,
}

impl Selection {
    /// The engines of the cross-browser tests.
    pub fn engines(&self) -> &[Engine] {
        match &self.engine {
            Some(engine) => std::slice::from_ref(engine),
            None if self.full => &Engine::ALL,
            None => &[Engine::Chromium],
        }
    }
}

/// One test runner's tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Suite {
    /// Native Rust tests, including 100 simulated schedules.
    Rust,
    /// Conformance vectors, natively and in wasm.
    Vectors,
    /// A short fuzzing run.
    Fuzz,
    /// Formatting, lints, layers, generated files, rustdoc and types.
    Check,
    /// Unit tests of the npm package and the pages, size budgets and the API report.
    Npm,
    /// The packed package in small projects.
    Pack,
    /// Rust tests in a browser page and a worker.
    Browser,
    /// End-to-end tests, including the release fixtures.
    E2e,
    /// 10,000 simulated schedules. Runs by name or with `--full`.
    Simulate,
}

impl Suite {
    fn run(self, workspace: &Workspace, setup: &Setup, selection: &Selection, tally: &mut Tally) -> Result<()> {
        let filters = &selection.filters;
        match self {
            Self::Rust => {
                // One test of the provider runs a client written in JavaScript.
                setup.node()?;
                let mut cargo = native::cargo(workspace, "test");
                cargo.env("POSTGRES_BIN", setup.postgres()?).args(["--no-fail-fast", "--"]).args(filters);
                process::run_watched(&mut cargo, |line| tally.read(Runner::Cargo, line))
            }
            Self::Vectors => [false, true].into_iter().try_for_each(|wasm| {
                let files = filters.iter().map(Into::into).collect();
                vectors::run(workspace, setup, &vectors::Request { wasm, json: false, files }, tally)
            }),
            Self::Fuzz => {
                let seconds = (!selection.full).then_some(5);
                fuzz::run(workspace, &fuzz::Request { smoke: true, seconds, targets: filters.clone() }, tally)
            }
            Self::Check => check::run(workspace, setup, filters, tally),
            Self::Npm => {
                setup.sqlite()?;
                let mut npm = pages::build_package(workspace, setup, Modules::Release)?.npm();
                npm.args(["test", "-w", "pkg", "-w", "www", "--"]).args(filters);
                // A filter usually matches in only one of the two workspaces.
                npm.args((!filters.is_empty()).then_some("--passWithNoTests"));
                process::run_watched(&mut npm, |line| tally.read(Runner::Vitest, line))
            }
            Self::Pack => pack::run(workspace, setup, selection, tally),
            Self::Browser => playwright::browser(workspace, setup, selection, tally),
            Self::E2e => playwright::e2e(workspace, setup, selection, tally),
            Self::Simulate => simulate::run(workspace, &simulate::Request::default(), tally),
        }
    }

    /// Runs the suite and returns its counts and its line of the report. A suite that ran no test has failed.
    fn report(self, workspace: &Workspace, setup: &Setup, selection: &Selection) -> (Tally, String) {
        let name = format!("{self:?}").to_lowercase();
        println!("\n=== {name}");
        let started = Instant::now();
        let mut tally = Tally::default();
        let outcome = self.run(workspace, setup, selection, &mut tally).and_then(|()| {
            ensure!(tally.passed > 0, "no test ran");
            Ok(())
        });
        let mut cause = String::new();
        if let Err(error) = outcome {
            cause = format!("\nerror: {error:#}");
            tally.failed = tally.failed.max(1);
        }
        let verdict = if tally.failed > 0 { "FAILED" } else { "passed" };
        let line = format!("{verdict}  {name}: {tally} ({} s){cause}", started.elapsed().as_secs());
        println!("=== {line}");
        (tally, line)
    }
}

/// Runs the requested suites. It continues after a failure, so one run shows every failure.
pub fn run(workspace: &Workspace, setup: &Setup, Request { suite, part, selection }: &Request) -> Result<()> {
    let reports = match (suite, part) {
        (Some(suite), _) => vec![suite.report(workspace, setup, selection)],
        (None, Some(part)) => {
            let selection = Selection { full: true, engine: selection.engine, filters: part.filters() };
            part.suites().iter().map(|suite| suite.report(workspace, setup, &selection)).collect()
        }
        (None, None) => run_all(workspace, setup, selection)?,
    };
    let mut total = Tally::default();
    println!();
    for (tally, line) in reports {
        println!("{line}");
        total.add(tally);
    }
    println!("\n{total}");
    ensure!(total.failed == 0, "a suite failed");
    Ok(())
}

fn run_all(workspace: &Workspace, setup: &Setup, selection: &Selection) -> Result<Vec<(Tally, String)>> {
    join(
        || timed("native build", || process::run(native::cargo(workspace, "test").arg("--no-run"))),
        || setup.everything(selection.engines()),
    )?;
    let report = |suites: &[Suite]| {
        let selected = suites.iter().filter(|suite| selection.full || **suite != Suite::Simulate);
        selected.map(|suite| suite.report(workspace, setup, selection)).collect::<Vec<_>>()
    };
    // The suites before `check` do not need the package. It builds meanwhile, in the time that they leave unused.
    let suites = Suite::value_variants();
    let (early, late) = suites.split_at(suites.iter().take_while(|suite| **suite != Suite::Check).count());
    let mut package = Command::new("nice");
    package.arg(std::env::current_exe()?).args(["package", "--build-only"]).current_dir(&workspace.root);
    let (mut reports, ()) = join(|| Ok(report(early)), || process::run(&mut package))?;
    reports.extend(report(late));
    Ok(reports)
}
