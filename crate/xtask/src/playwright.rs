//! Everything that Playwright runs: the wasm browser tests, the end-to-end tests and the package benchmarks.

use std::process::Command;

use anyhow::{Context, Result};

use crate::artefacts::{self, Modules};
use crate::glue::{Glue, Host};
use crate::native::Providers;
use crate::setup::{Engine, Setup};
use crate::suites::Selection;
use crate::tally::{Runner, Tally};
use crate::wasm::{self, Build};
use crate::workspace::Workspace;
use crate::{pages, platform, process, rust_example};

/// The npm workspace of these tests.
const E2E: &str = "tests-wasm/e2e";
/// How much of the first failure is repeated in the closing report.
const FAILURE_LINES: usize = 16;
/// Where the end-to-end tests put their screenshots.
const SCREENS: &str = "test-results/screens";

/// Runs the `wasm-bindgen-test` binary, and the other tests that need a test build of the Rust crates.
pub fn browser(workspace: &Workspace, setup: &Setup, selection: &Selection, tally: &mut Tally) -> Result<()> {
    // The SIMD kernels are tested as they ship.
    pages::build_package(workspace, setup, Modules::Release)?;
    let compiled = wasm::compile_tests(workspace, setup)?;
    let vectors = Glue { name: "vectors", build: Build::Dev, host: Host::Web };
    let mut command = script(workspace, setup, selection, "test:wasm")?;
    command.env("REMUDA_VECTORS_GLUE", vectors.make(workspace, setup, compiled.module(wasm::VECTORS)?)?);
    command.env("REMUDA_WASM_TESTS", compiled.module(wasm::BROWSER_TESTS)?);
    command.env("REMUDA_WASM_RUNNER", setup.bindgen_test_runner()?);
    command.env("REMUDA_WASM_FILTER", selection.filters.join(" "));
    process::run_watched(&mut command, |line| tally.read(Runner::Playwright, line))
}

/// Opens the pages of a running demo. `watch` sees each line that the tests print.
pub fn demo(setup: &Setup, url: &str, tally: &mut Tally, mut watch: impl FnMut(&str)) -> Result<()> {
    let mut command = setup.node()?.npm();
    command.args(["test", "-w", E2E, "--", "--config=demo.config.ts"]).env("REMUDA_DEMO", url);
    set_chromium(&mut command, setup)?;
    process::run_watched(&mut command, |line| {
        tally.read(Runner::Playwright, line);
        watch(line);
    })
}

/// Drives the pages and the package against the provider.
pub fn e2e(workspace: &Workspace, setup: &Setup, selection: &Selection, tally: &mut Tally) -> Result<()> {
    pages::build_pages(workspace, setup, selection.modules())?;
    let mut command = script(workspace, setup, selection, "test")?;
    let is_named = |name: &str| selection.filters.iter().any(|filter| filter.contains(name));
    let names_rust = ["example", "release", "rust", "sign-out"].into_iter().any(is_named);
    if selection.full || names_rust || selection.is_default_tier() {
        test_app(workspace, setup, Build::Dev)?;
        set_wasm_tools(&mut command, workspace, setup)?;
    }
    if selection.full || is_named("example") {
        rust_example::build(workspace, setup)?;
    }
    if selection.full {
        command.env("NGINX", setup.nginx()?);
    }
    if selection.is_default_tier() {
        command.arg("--grep=@quick");
    } else {
        command.env("POSTGRES_BIN", setup.postgres()?);
    }
    let mut first_failure = Vec::new();
    let ran = process::run_watched(command.args(&selection.filters), |line| {
        tally.read(Runner::Playwright, line);
        if line.trim().starts_with("1) ")
            || (1..FAILURE_LINES).contains(&first_failure.len()) && !line.trim().is_empty()
        {
            first_failure.push(format!("{line}\n"));
        }
    });
    ran.with_context(|| first_failure.concat() + "Playwright")
}

/// Builds `tests-wasm/rust-app` into its `dist` folder.
fn test_app(workspace: &Workspace, setup: &Setup, build: Build) -> Result<()> {
    let packages = artefacts::test_app_packages(workspace, setup, build)?;
    let compiled = wasm::compile(workspace, setup, build, &packages, &[])?;
    let glue = Glue { name: "app", build, host: Host::Web };
    glue.install(workspace, setup, compiled.module(wasm::TEST_APP)?, "tests-wasm/rust-app/dist")
}

/// Takes the README's screenshots from the end-to-end tests.
pub fn pictures(workspace: &Workspace, setup: &Setup, tally: &mut Tally) -> Result<()> {
    let filters = [
        "tests/stream.spec.ts",
        "tests/wiki.spec.ts",
        "tests/demo-lies.spec.ts",
        "-g",
        "a picture at desktop|two members and two tabs|a picture of a caught lie",
    ];
    e2e(workspace, setup, &Selection { filters: filters.map(String::from).into(), ..Selection::default() }, tally)?;
    for (seen, picture) in
        [("lanes-1280x800.png", "lanes.png"), ("wiki.png", "wiki.png"), ("caught-lie.png", "lie.png")]
    {
        let (from, to) = (workspace.root.join(SCREENS).join(seen), workspace.root.join("docs").join(picture));
        std::fs::copy(&from, &to).with_context(|| format!("{} was not taken", from.display()))?;
    }
    Ok(())
}

/// The command that benchmarks the package: all files, or those whose name contains `file`.
pub fn bench(workspace: &Workspace, setup: &Setup, file: Option<&str>) -> Result<Command> {
    pages::build_pages(workspace, setup, Modules::Release)?;
    let mut command = script(workspace, setup, &Selection::default(), "bench")?;
    command.env("POSTGRES_BIN", setup.postgres()?);
    if file.is_none_or(|file| "jetstream.ts".contains(file)) {
        command.env("NATS_SERVER", setup.nats()?);
    }
    if file.is_none_or(|file| file.contains("breadth")) {
        test_app(workspace, setup, Build::Release)?;
    }
    // An unoptimised provider would take processor time from the measured page.
    platform::build(workspace, setup, &platform::host()?)?.export(command.args(file));
    Ok(command)
}

fn script(workspace: &Workspace, setup: &Setup, selection: &Selection, name: &str) -> Result<Command> {
    let mut command = setup.node()?.npm();
    command.args(["run", name, "-w", E2E, "--"]);
    set_environment(&mut command, workspace, setup, selection)?;
    Ok(command)
}

fn set_chromium(command: &mut Command, setup: &Setup) -> Result<()> {
    command.env("CHROMIUM", setup.chromium()?).envs(setup.headless_shell()?.map(|shell| ("HEADLESS_SHELL", shell)));
    Ok(())
}

/// Passes the tools with which `rust-manual.spec.ts` builds a crate of its own.
pub fn set_wasm_tools(command: &mut Command, workspace: &Workspace, setup: &Setup) -> Result<()> {
    let toolchain = setup.wasm_toolchain()?;
    toolchain.select(command);
    command.env("WASM_BINDGEN", setup.bindgen()?).env("REMUDA_WASM_TARGET_DIR", toolchain.target_dir(workspace));
    Ok(())
}

/// Passes the browsers, the providers and the test depth to tests in Node.js.
pub fn set_environment(
    command: &mut Command,
    workspace: &Workspace,
    setup: &Setup,
    selection: &Selection,
) -> Result<()> {
    setup.sqlite()?;
    set_chromium(command, setup)?;
    for engine in selection.engines() {
        let (browser, program, driver) = match engine {
            Engine::Chromium => continue,
            Engine::Firefox => (setup.firefox()?, "FIREFOX", "GECKODRIVER"),
            Engine::Webkit => (setup.webkit()?, "WEBKIT", "SAFARIDRIVER"),
        };
        command.env(program, browser.program).env(driver, browser.driver);
    }
    let engines: Vec<_> = selection.engines().iter().map(|engine| format!("{engine:?}").to_lowercase()).collect();
    command.env("REMUDA_ENGINES", engines.join(","));
    selection.export(command);
    Providers::build(workspace)?.export(command);
    Ok(())
}
