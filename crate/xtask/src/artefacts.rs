//! The wasm that ships: glue and `.wasm` of each artefact, in `pkg/generated`, and their sizes.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{ensure, Context, Result};

use crate::glue::{Glue, Host};
use crate::setup::Setup;
use crate::step::{timed, wait};
use crate::wasm::{self, Build};
use crate::workspace::Workspace;
use crate::{process, stamp};

/// The modules that ship. `NAME` is built from the crate `remuda-wasm-NAME` into `pkg/generated/NAME`.
const SHIPPED: [&str; 9] =
    ["admin", "client", "feeds", "inspect", "recovery", "streaming", "testing", "simd", "verifier"];
/// The modules that the demo pages import.
const DEMO: [&str; 7] = ["client", "feeds", "inspect", "recovery", "simd", "streaming", "verifier"];
/// Also shipped, and always built alone: openmls enables features of shared crates that would enlarge the other modules.
const MLS: &str = "mls";

/// Which modules to build, and how.
#[derive(Clone, Copy)]
pub enum Modules {
    /// Development builds of the modules that the demo pages import.
    Demo,
    /// Development builds of all modules.
    Dev,
    /// All modules as they ship.
    Release,
}

/// Brings `pkg/generated` up to date.
pub fn build(workspace: &Workspace, setup: &Setup, modules: Modules) -> Result<()> {
    let [others @ .., simd, verifier] = SHIPPED;
    let groups: &[(Build, &[&str])] = match modules {
        Modules::Demo => &[(Build::Dev, &[MLS]), (Build::Dev, &DEMO)],
        Modules::Dev => &[(Build::Dev, &[MLS]), (Build::Dev, &SHIPPED)],
        // The shipped verifier and kernels have no standard library, so they cannot share features with the others.
        Modules::Release => &[(Build::Small, &[simd, verifier]), (Build::Release, &[MLS]), (Build::Release, &others)],
    };
    // Cargo compiles one group at a time. The glue of a group is made while the next one compiles.
    std::thread::scope(|scope| {
        let mut steps = vec![scope.spawn(|| setup.node().map(drop)), scope.spawn(|| setup.bindgen().map(drop))];
        for &(build, modules) in groups {
            let packages: Vec<_> = modules.iter().map(|module| format!("remuda-wasm-{module}")).collect();
            let names: Vec<_> = packages.iter().map(String::as_str).collect();
            let compiled = wasm::compile(workspace, setup, build, &names, &[])?;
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

/// Copies the files of a folder.
pub fn install(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        install_file(&from.join(&name), &to.join(name))?;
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
    for folder in SHIPPED.into_iter().chain([MLS]) {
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
