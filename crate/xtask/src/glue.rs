//! From a compiled `.wasm` file to JavaScript: wasm-bindgen, and then wasm-opt for a module that ships.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::setup::Setup;
use crate::stamp::{self, Stamp};
use crate::wasm::Build;
use crate::workspace::Workspace;
use crate::{artefacts, process};

/// What to make of a module.
pub struct Glue<'a> {
    /// What the files are called: `NAME.js`, `NAME.d.ts`, `NAME_bg.wasm`.
    pub name: &'a str,
    /// How it is compiled.
    pub build: Build,
    /// What loads it.
    pub host: Host,
}

/// What loads the glue.
#[derive(Clone, Copy, Debug)]
pub enum Host {
    /// An ES module for a page or a worker, with its `.wasm` beside it.
    Web,
    /// The same that is told where its `.wasm` is: what names a file makes every bundler carry it.
    Package,
    /// A CommonJS module for Node.js.
    Node,
}

impl Host {
    fn arguments(self) -> &'static [&'static str] {
        match self {
            Self::Web => &["--target", "web"],
            Self::Package => &["--target", "web", "--omit-default-module-path"],
            Self::Node => &["--target", "nodejs"],
        }
    }
}

/// The run of wasm-opt after LLVM's link-time optimisation. `-O3` takes three times as long and saves 0.4% of the download.
/// LLVM has already inlined what pays, so only tiny functions are inlined here.
/// Ordering by name puts the copies of a generic function next to each other, where gzip finds their repeats.
const FAST: &[&str] = &[
    "--inlining",
    "-O1",
    // Its output compresses worse.
    "--skip-pass=simplify-locals",
    "--rse",
    "--dae-optimizing",
    "--precompute-propagate",
    "--optimize-instructions",
    "--vacuum",
    "--one-caller-inline-max-function-size=1",
    "--flexible-inline-max-function-size=0",
    "--always-inline-max-function-size=6",
    "--reorder-functions-by-name",
];
/// These end the last run, because each run reads the target features.
const STRIP: &[&str] = &["--strip-producers", "--strip-target-features"];
/// Those for size: what is inlined where it is called once is large to compress, what is a few instructions is not; and what
/// only tools read is left out last, since the first run reads it.
const SMALL: &[&[&str]] = &[
    &["-Oz", "--converge", "--one-caller-inline-max-function-size=1", "--always-inline-max-function-size=6"],
    &[
        "-Oz",
        "--converge",
        "--one-caller-inline-max-function-size=1",
        "--always-inline-max-function-size=6",
        "--strip-target-features",
        "--strip-producers",
    ],
];

impl Glue<'_> {
    /// Makes the glue, and copies its files into `folder` below the workspace's root.
    pub fn install(&self, workspace: &Workspace, setup: &Setup, built: &Path, folder: &str) -> Result<()> {
        let script = self.make(workspace, setup, built)?;
        artefacts::install(script.parent().context("the glue has no folder")?, &workspace.root.join(folder))
    }

    /// Makes the glue and returns the path of its JavaScript. What is made from the very same `.wasm` is kept.
    pub fn make(&self, workspace: &Workspace, setup: &Setup, built: &Path) -> Result<PathBuf> {
        let Self { name, build, host } = self;
        let node = setup.node()?;
        let wasm_bindgen = setup.bindgen()?;
        let out = workspace.target.join("glue").join(format!("{name}-{build:?}-{host:?}").to_lowercase());
        let script = out.join(name).with_extension("js");

        let binaryen = stamp::read(&workspace.node_modules().join("binaryen/package.json"))?;
        let runs: &[&[&str]] = match self.build {
            // No page of an application downloads the test provider, and optimising it takes the longest.
            Build::Release if *name == "remuda_testing" => &[&["--strip-debug"]],
            Build::Release => &[&[FAST, STRIP].concat()],
            Build::Small => SMALL,
            Build::Dev => &[],
        };
        let options = [host.arguments(), &runs.concat()].concat().join(" ");
        let inputs = [stamp::read(built)?, binaryen, options.into_bytes()];
        let stamp = Stamp::new(out.join(".stamp"), &inputs);
        if stamp.is_current() && script.is_file() {
            return Ok(script);
        }

        eprintln!("[wasm] {name}: wasm-bindgen");
        let staged = out.with_extension("staged");
        stamp::remove_dir(&staged)?;
        process::run(
            Command::new(wasm_bindgen)
                .args(self.host.arguments())
                .args(["--out-name", self.name, "--out-dir"])
                .arg(&staged)
                .arg(built),
        )?;
        if let Host::Node = self.host {
            // The glue is CommonJS wherever the nearest package.json above says otherwise.
            stamp::write(&staged.join("package.json"), "{ \"type\": \"commonjs\" }\n")?;
        }
        let wasm = staged.join(format!("{}_bg.wasm", self.name));
        for flags in runs {
            // No feature flag: wasm-opt reads `target_features`, and what more it allowed browsers might refuse.
            process::run(node.program("wasm-opt").args(*flags).arg(&wasm).arg("-o").arg(&wasm))?;
        }
        stamp::remove_dir(&out)?;
        fs::rename(&staged, &out).with_context(|| format!("cannot make {}", out.display()))?;
        stamp.write()?;
        Ok(script)
    }
}
