//! The wasm that ships: glue and `.wasm` of each artefact, in `pkg/generated`, and their sizes.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{bail, ensure, Context, Result};

use crate::glue::{Glue, Host};
use crate::setup::Setup;
use crate::stamp::Stamp;
use crate::step::{join, timed, wait};
use crate::wasm::{self, Build};
use crate::workspace::Workspace;
use crate::{process, stamp};

/// The modules. `NAME` is built from the crate `remuda-wasm-NAME` into `pkg/generated/NAME`.
const MODULES: [&str; 11] =
    ["admin", "client", "feeds", "inspect", "recovery", "testing", "streaming", "mls", "reader", "simd", "verifier"];

/// Prints the modules that the demo's first pages import.
const FIRST_MODULES: &str = "www/scripts/first-modules.mjs";

/// How the modules are built.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Modules {
    /// Like `Quick`, but only those that the demo's first pages import.
    First,
    /// Development builds, unless `pkg/generated` holds release builds of the current sources.
    Quick,
    /// As they ship.
    Release,
}

/// Brings `pkg/generated` up to date.
pub fn build(workspace: &Workspace, setup: &Setup, modules: Modules) -> Result<()> {
    let released = release_stamp(workspace)?;
    if modules != Modules::Release {
        if released.is_current() {
            return Ok(());
        }
        released.clear()?;
        let build = || {
            let ([first, later], _) = join(|| dev_groups(workspace, setup), || setup.wasm_toolchain().map(drop))?;
            let groups = [(Build::Dev, first.as_slice()), (Build::Dev, later.as_slice())];
            build_groups(workspace, setup, if modules == Modules::First { &groups[..1] } else { &groups })
        };
        // The groups are known only after npm has installed its packages. wasm-bindgen compiles meanwhile.
        return join(build, || setup.bindgen()).map(drop);
    }
    // The shipped first reader, verifier and kernels have no standard library, so they cannot share features with the others.
    // openmls enables features of shared crates that would enlarge the other modules.
    // So does `streaming`: with the feature `topics` of `remuda`, the client would export the classes of wasm-streams.
    let [others @ .., streaming, mls, reader, simd, verifier] = MODULES;
    let groups: [(_, &[_]); 4] = [
        (Build::Small, &[reader, simd, verifier]),
        (Build::Release, &[mls]),
        (Build::Release, &others),
        (Build::Release, &[streaming]),
    ];
    build_groups(workspace, setup, &groups)?;
    released.write()
}

/// The modules of the demo's first pages, and the others.
/// Every development build compiles these same two groups, because another selection would change the features of
/// their dependencies, and cargo would compile the modules again.
fn dev_groups(workspace: &Workspace, setup: &Setup) -> Result<[Vec<&'static str>; 2]> {
    setup.node()?;
    let printed = process::output(Command::new("node").arg(workspace.root.join(FIRST_MODULES)))?;
    if let Some(unknown) = printed.lines().find(|name| !MODULES.contains(name)) {
        bail!("a page imports pkg/generated/{unknown}, but the modules are {}", MODULES.join(", "));
    }
    let (first, later) = MODULES.into_iter().partition(|module| printed.lines().any(|name| name == *module));
    Ok([first, later])
}

/// The cargo commands of the development builds.
pub fn dev_commands(workspace: &Workspace, setup: &Setup) -> Result<Vec<Command>> {
    let command =
        |modules: &Vec<&str>| wasm::command(workspace, setup, Build::Dev, &packages(Build::Dev, modules), &[]);
    dev_groups(workspace, setup)?.iter().map(command).collect()
}

/// The crates that one build of these modules selects. The modules' own crates come first.
/// The Rust pages of the end-to-end tests have nearly the dependencies of `streaming`, so they share its development build.
fn packages(build: Build, modules: &[&str]) -> Vec<String> {
    let test_app = (build == Build::Dev && modules.contains(&"streaming")).then(|| wasm::TEST_APP.to_owned());
    modules.iter().map(|module| format!("remuda-wasm-{module}")).chain(test_app).collect()
}

/// The crates to select for a build of the Rust pages of the end-to-end tests.
pub fn test_app_packages(workspace: &Workspace, setup: &Setup, build: Build) -> Result<Vec<String>> {
    if build != Build::Dev {
        return Ok(vec![wasm::TEST_APP.to_owned()]);
    }
    let [_, later] = dev_groups(workspace, setup)?;
    Ok(packages(build, &later))
}

/// Names the sources of the release builds in `pkg/generated`.
fn release_stamp(workspace: &Workspace) -> Result<Stamp> {
    let sources = ["Cargo.lock", "Cargo.toml", "crate", "crate/xtask/src/glue.rs", "crate/xtask/src/wasm.rs"];
    let sources = sources.iter().map(|path| workspace.root.join(path));
    let inputs = sources.map(|path| stamp::fingerprint_tree(&path, &["tests", "xtask"])).collect::<Result<Vec<_>>>()?;
    Ok(Stamp::new(generated(workspace).join(".stamp"), &inputs))
}

fn build_groups(workspace: &Workspace, setup: &Setup, groups: &[(Build, &[&str])]) -> Result<()> {
    // Cargo compiles one group at a time. The glue of a group is made while the next one compiles.
    std::thread::scope(|scope| {
        let mut steps = vec![scope.spawn(|| setup.node().map(drop)), scope.spawn(|| setup.bindgen().map(drop))];
        for &(build, modules) in groups {
            let packages = packages(build, modules);
            let compiled = wasm::compile(workspace, setup, build, &packages, &[])?;
            for (module, package) in modules.iter().zip(&packages) {
                let built = compiled.module(package)?.clone();
                steps.push(scope.spawn(move || finish(workspace, setup, build, module, &built)));
            }
        }
        steps.into_iter().try_for_each(wait)
    })
}

/// Makes the glue of a compiled module and installs both.
fn finish(workspace: &Workspace, setup: &Setup, build: Build, module: &str, built: &Path) -> Result<()> {
    let glue = Glue { name: &format!("remuda_{module}"), build, host: Host::Package };
    let script = timed(&format!("glue of {module}"), || glue.make(workspace, setup, built))?;
    install(script.parent().context("the glue has no folder")?, &generated(workspace).join(module))
}

/// Copies the files and folders of a folder. Other files in `to` stay.
pub fn install(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        let copy = if from.join(&name).is_dir() { install } else { install_file };
        copy(&from.join(&name), &to.join(name))?;
    }
    Ok(())
}

/// Replaces `to` in one step, and only if it differs, because a running test may be using it.
pub fn install_file(from: &Path, to: &Path) -> Result<()> {
    if to.exists() && stamp::read(to)? == stamp::read(from)? {
        return Ok(());
    }
    let draft = to.with_added_extension("draft");
    fs::copy(from, &draft)
        .and_then(|_| fs::rename(&draft, to))
        .with_context(|| format!("cannot write {}", to.display()))
}

/// Prints the raw and gzipped sizes of everything generated.
pub fn print_sizes(workspace: &Workspace) -> Result<()> {
    let mut files = Vec::new();
    for folder in MODULES {
        files.extend(shipped_files(&generated(workspace).join(folder))?);
    }
    ensure!(!files.is_empty(), "nothing is built yet: run `cargo xtask wasm` first");
    println!("{:>12} {:>12}  file", "bytes", "gzipped");
    for file in files {
        let raw = file.metadata().with_context(|| file.display().to_string())?.len();
        let name = file.strip_prefix(&workspace.root).unwrap_or(&file);
        println!("{raw:>12} {:>12}  {}", gzipped(&file)?, name.display());
    }
    Ok(())
}

fn generated(workspace: &Workspace) -> PathBuf {
    workspace.root.join("pkg/generated")
}

/// The files of one folder that a browser downloads.
fn shipped_files(dir: &Path) -> Result<Vec<PathBuf>> {
    if !dir.is_dir() {
        return Ok(Vec::new());
    }
    let entries = fs::read_dir(dir).with_context(|| dir.display().to_string())?;
    let mut files: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
    files.retain(|file| file.extension().is_some_and(|extension| extension == "wasm" || extension == "js"));
    files.sort();
    Ok(files)
}

fn gzipped(file: &Path) -> Result<u64> {
    let script = "process.stdout.write(String(zlib.gzipSync(fs.readFileSync(process.argv[1]), { level: 9 }).length))";
    let text = process::output(Command::new("node").args(["-e", script]).arg(file))?;
    text.parse().with_context(|| format!("node printed {text:?} for a size"))
}
