//! `cargo xtask test`: runs the suites and closes with their wall and processor times and one line of counts.

use std::process::Command;

use anyhow::{ensure, Result};
use clap::ValueEnum;

use crate::artefacts::Modules;
use crate::cost::Cost;
use crate::parts::Part;
use crate::setup::{Engine, Setup};
use crate::step::join;
use crate::tally::{Runner, Tally};
use crate::workspace::Workspace;
use crate::{
    check, compatibility, demo_test, fuzz, inputs, native, pack, pages, playwright, process, simulate, vectors,
};

/// Arguments of `cargo xtask test`.
#[derive(clap::Args)]
pub struct Request {
    /// Run only this suite.
    suite: Option<Suite>,
    /// Run one part of `--full`.
    #[arg(long, conflicts_with = "suite")]
    part: Option<Part>,
    /// Run only those suites of the default tier whose inputs have changed since they last passed.
    #[arg(long, conflicts_with_all = ["suite", "part", "full", "engine", "filters"])]
    changed: bool,
    #[command(flatten)]
    selection: Selection,
}

/// Which tests of a suite run.
#[derive(clap::Args, Default)]
pub struct Selection {
    /// Add the modules that ship, real processes, PostgreSQL, installs, long runs, the other browser tests, Firefox and WebKit.
    #[arg(long)]
    pub full: bool,
    /// Run the cross-browser tests in this engine only.
    #[arg(long)]
    pub engine: Option<Engine>,
    /// File or test names, passed to the suite's runner. Put the runner's own flags after `--`.
    pub filters: Vec<String>,
}

impl Selection {
    /// Whether only the default tier runs. A filter selects from both tiers.
    pub fn is_default_tier(&self) -> bool {
        !self.full && self.filters.is_empty()
    }

    /// The modules under test. Only `--full` builds those that ship.
    pub fn modules(&self) -> Modules {
        if self.full {
            Modules::Release
        } else {
            Modules::Quick
        }
    }

    /// Tells the tests whether this is `--full`.
    pub fn export(&self, command: &mut Command) {
        command.env("REMUDA_FULL", if self.full { "1" } else { "" });
    }

    /// The engines of the cross-browser tests.
    pub fn engines(&self) -> &[Engine] {
        match &self.engine {
            Some(engine) => std::slice::from_ref(engine),
            None if self.full => &Engine::ALL,
            None => &[Engine::Chromium],
        }
    }
}

/// One test runner's tests. The suites run in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Suite {
    /// `cargo xtask demo`, and its pages in a browser.
    Demo,
    /// Native Rust tests, including 100 simulated schedules.
    Rust,
    /// Conformance vectors. With `--full` they also run in wasm.
    Vectors,
    /// A short fuzzing run. Runs by name or with `--full`.
    Fuzz,
    /// Formatting, lints, layers, generated files and types.
    Check,
    /// Unit tests of the npm package and the pages. `--full` adds the size budgets.
    Npm,
    /// The package and a provider in one thread, on a virtual clock.
    World,
    /// The packed package in small projects. Runs by name or with `--full`.
    Pack,
    /// Rust tests in a browser page and a worker. Runs by name or with `--full`.
    Browser,
    /// End-to-end tests. The default tier has those with the tag `@quick`.
    E2e,
    /// 10,000 simulated schedules. Runs by name or with `--full`.
    Simulate,
    /// Generated histories against a package with planted faults. Runs by name or with `--full`.
    Planted,
    /// The last release's guides, examples and starter, against today's packages. Runs by name or with `--full`.
    Compatibility,
}

impl Suite {
    const FULL_ONLY: [Self; 6] =
        [Self::Fuzz, Self::Pack, Self::Browser, Self::Simulate, Self::Planted, Self::Compatibility];

    /// The suites that run without `--full`.
    pub fn default_tier() -> impl Iterator<Item = Self> {
        Self::value_variants().iter().copied().filter(|suite| !Self::FULL_ONLY.contains(suite))
    }

    /// The suite's name on the command line.
    pub fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    fn run(self, workspace: &Workspace, setup: &Setup, selection: &Selection, tally: &mut Tally) -> Result<()> {
        let filters = &selection.filters;
        match self {
            Self::Demo => demo_test::run(workspace, setup, tally),
            Self::Rust => rust(workspace, setup, selection, tally),
            Self::Vectors => {
                let request =
                    |wasm| vectors::Request { wasm, json: false, files: filters.iter().map(Into::into).collect() };
                vectors::run(workspace, setup, &request(false), tally)?;
                if !selection.full {
                    return Ok(());
                }
                // Each vector counts once.
                let mut in_wasm = Tally::default();
                vectors::run(workspace, setup, &request(true), &mut in_wasm)?;
                ensure!(in_wasm == *tally, "the counts in wasm differ: {in_wasm}");
                Ok(())
            }
            Self::Fuzz => {
                let seconds = (!selection.full).then_some(5);
                fuzz::run(workspace, &fuzz::Request { smoke: true, seconds, targets: filters.clone() }, tally)
            }
            Self::Check => check::run(workspace, setup, selection, tally),
            Self::Npm => {
                // A filter usually matches in only one of the two workspaces.
                let flags = (!filters.is_empty()).then_some("--passWithNoTests");
                // The size budgets are for the modules that ship.
                let names_sizes = filters.iter().any(|filter| filter.contains("size"));
                let modules = if names_sizes { Modules::Release } else { selection.modules() };
                let mut npm = vitest(workspace, setup, selection, modules, &["pkg", "www"])?;
                process::run_watched(npm.args(flags), |line| tally.read(Runner::Vitest, line))
            }
            Self::World | Self::Planted => {
                let mut npm = vitest(workspace, setup, selection, selection.modules(), &["tests-wasm/world"])?;
                npm.env("REMUDA_PLANTED", if self == Self::Planted { "1" } else { "" });
                process::run_watched(&mut npm, |line| tally.read(Runner::Vitest, line))
            }
            Self::Pack => pack::run(workspace, setup, selection, tally),
            Self::Browser => playwright::browser(workspace, setup, selection, tally),
            Self::E2e => playwright::e2e(workspace, setup, selection, tally),
            Self::Simulate => simulate::run(workspace, &simulate::Request::default(), tally),
            Self::Compatibility => compatibility::run(workspace, setup, selection, tally),
        }
    }

    /// Runs the suite. A suite that ran no test has failed.
    fn report(self, workspace: &Workspace, setup: &Setup, selection: &Selection) -> Result<Report> {
        let name = self.name();
        println!("\n=== {name}");
        // The stamp is taken first, so that an edit during the run counts as a change.
        let is_whole_suite = selection.is_default_tier() && selection.engine.is_none();
        let stamp = is_whole_suite.then(|| inputs::stamp(workspace, self)).transpose()?;
        let mut tally = Tally::default();
        let (outcome, cost) = Cost::of(|| {
            self.run(workspace, setup, selection, &mut tally)?;
            ensure!(tally.passed > 0, "no test ran");
            Ok(())
        })?;
        let mut cause = String::new();
        if let Err(error) = outcome {
            cause = format!("\nerror: {error:#}");
            tally.failed = tally.failed.max(1);
        }
        match stamp {
            Some(stamp) if tally.failed == 0 => stamp.write()?,
            Some(stamp) => stamp.clear()?,
            None => {}
        }
        let verdict = if tally.failed > 0 { "FAILED" } else { "passed" };
        let summary = format!("{verdict}  {name}: {tally}{cause}");
        println!("=== {summary}");
        Ok(Report { tally, cost, summary })
    }
}

/// The outcome of one suite. Its cost includes the builds that it needed.
struct Report {
    tally: Tally,
    cost: Cost,
    summary: String,
}

fn rust(workspace: &Workspace, setup: &Setup, selection: &Selection, tally: &mut Tally) -> Result<()> {
    let mut run = |cargo: &mut Command| {
        selection.export(cargo);
        cargo.args(["--no-fail-fast", "--"]).args(&selection.filters);
        process::run_watched(cargo, |line| tally.read(Runner::Cargo, line))
    };
    let default = run(native::cargo(workspace, "test").arg(native::DEFAULT_TESTS));
    if selection.is_default_tier() {
        return default;
    }
    // One test of the provider runs a client written in JavaScript.
    setup.node()?;
    let full = run(native::cargo(workspace, "test").arg(native::FULL_TESTS).env("POSTGRES_BIN", setup.postgres()?));
    let examples = if selection.full { run(native::cargo(workspace, "test").arg("--doc")) } else { Ok(()) };
    default.and(full).and(examples)
}

/// Builds the package, and returns the command that runs the tests of these npm workspaces.
fn vitest(
    workspace: &Workspace,
    setup: &Setup,
    selection: &Selection,
    modules: Modules,
    folders: &[&str],
) -> Result<Command> {
    setup.sqlite()?;
    let mut npm = pages::build_package(workspace, setup, modules)?.npm();
    npm.arg("test").args(folders.iter().flat_map(|folder| ["-w", folder])).arg("--").args(&selection.filters);
    npm.args(selection.is_default_tier().then_some("--exclude=**/*.full.test.*"));
    selection.export(&mut npm);
    Ok(npm)
}

/// Runs the requested suites. It continues after a failure, so one run shows every failure.
pub fn run(workspace: &Workspace, setup: &Setup, request: &Request) -> Result<()> {
    let Request { suite, part, changed, selection } = request;
    let (reports, whole) = Cost::of(|| match (suite, part) {
        (Some(suite), _) => Ok(vec![suite.report(workspace, setup, selection)?]),
        (None, Some(part)) => {
            let selection = Selection { full: true, engine: selection.engine, filters: part.filters() };
            part.suites().iter().map(|suite| suite.report(workspace, setup, &selection)).collect()
        }
        (None, None) if *changed => run_all(workspace, setup, selection, &changed_suites(workspace)?),
        (None, None) if selection.full => run_all(workspace, setup, selection, Suite::value_variants()),
        (None, None) => run_all(workspace, setup, selection, &Vec::from_iter(Suite::default_tier())),
    })?;
    let mut total = Tally::default();
    println!("\n{}", Cost::HEADING);
    for Report { tally, cost, summary } in reports? {
        println!("{cost}  {summary}");
        total.add(tally);
    }
    println!("{whole}  in total\n\n{total}");
    ensure!(total.failed == 0, "a suite failed");
    Ok(())
}

/// The suites of the default tier that have not passed with their present inputs. It prints its choice.
fn changed_suites(workspace: &Workspace) -> Result<Vec<Suite>> {
    let mut changed = Vec::new();
    for suite in Suite::default_tier() {
        if inputs::stamp(workspace, suite)?.is_current() {
            println!("=== unchanged since it passed: {}", suite.name());
        } else {
            println!("=== to run: {}", suite.name());
            changed.push(suite);
        }
    }
    Ok(changed)
}

fn run_all(workspace: &Workspace, setup: &Setup, selection: &Selection, wanted: &[Suite]) -> Result<Vec<Report>> {
    let report = |suites: &[Suite]| {
        let selected = suites.iter().filter(|suite| wanted.contains(suite));
        selected.map(|suite| suite.report(workspace, setup, selection)).collect::<Result<Vec<_>>>()
    };
    // The demo runs alone and first, so that no other build can hide a step that it lacks.
    let (demo, suites) = Suite::value_variants().split_at(1);
    let mut reports = report(demo)?;
    // The suites before `check` need neither SQLite nor the modules that ship, so those build meanwhile.
    let (early, late) = suites.split_at(suites.iter().take_while(|suite| **suite != Suite::Check).count());
    let mut package = Command::new("nice");
    package.arg(std::env::current_exe()?).args(["package", "--build-only"]).current_dir(&workspace.root);
    let ship = || if selection.full { process::run(&mut package) } else { Ok(()) };
    let (early, _) = join(|| report(early), || join(ship, || setup.sqlite()))?;
    reports.extend(early);
    reports.extend(report(late)?);
    Ok(reports)
}
