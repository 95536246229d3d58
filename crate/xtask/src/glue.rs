//! From a compiled `.wasm` file to JavaScript: wasm-bindgen, patches of its glue, and for what ships wasm-opt.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::setup::Setup;
use crate::stamp::{self, Stamp};
use crate::wasm::Build;
use crate::workspace::Workspace;
use crate::{import_names, process};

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

/// The modules whose glue loses [`CLEAN_UP`] and is minified.
const MINIFIED: [&str; 3] = ["remuda_reader", "remuda_simd", "remuda_verifier"];

/// The package fetches and compiles by itself, and frees what it made, so what glue has for that is left out.
const MODULES_ALONE: &str = "Response:undefined,Request:undefined,URL:undefined,FinalizationRegistry:undefined";

/// The lines that free an object which the package did not free, or an argument when a later one is no byte array.
const CLEAN_UP: [&str; 4] =
    ["Finalization.register(", "Finalization.unregister(", "if (Symbol.dispose)", "{ wasm.__wbindgen_free(ptr"];

/// Replacements that shorten the glue, or after which a bundler drops parts that the package never needs.
const UNUSED: [(&str, &str); 19] = [
    // Only the messages of libraries format a `JsValue`.
    ("= debugString(arg1);", "= String(arg1);"),
    ("if (!('encodeInto' in cachedTextEncoder))", "if (false)"),
    ("console.warn('using deprecated parameters", "void ('"),
    // Every supported engine has it. The check for closures stays, so that `remuda/admin` loads in workerd and can explain itself.
    ("ClientFinalization = (typeof FinalizationRegistry === 'undefined')", "ClientFinalization = false"),
    // Only the worker holds a `Client`, and it has no `using`.
    ("if (Symbol.dispose) Client.", "if (false) Client."),
    // Every string is passed with the same two functions.
    (", wasm.__wbindgen_malloc, wasm.__wbindgen_realloc)", ")"),
    ("(arg, malloc, realloc) {", "(arg, malloc = wasm.__wbindgen_malloc, realloc = wasm.__wbindgen_realloc) {"),
    ("if (realloc === undefined)", "if (false)"),
    ("__wbg_ptr", "_p"),
    ("__destroy_into_raw", "_d"),
    // No request sends a referrer or uses the cache, so the later values of both enums are unused.
    (
        r#", "no-referrer-when-downgrade", "origin", "origin-when-cross-origin", "unsafe-url", "same-origin", "strict-origin", "strict-origin-when-cross-origin"]"#,
        "]",
    ),
    (r#", "reload", "no-cache", "force-cache", "only-if-cached"]"#, "]"),
    // Imports that catch share one wrapper, and the others become methods.
    (": function() { return handleError(function (", ": catching(function ("),
    ("}, arguments); },", "}),"),
    ("}, arguments) ?? 0n; },", "}, 0n),"),
    ("function handleError(f, args) {", "const catching = (f, fallback) => (...args) => {"),
    ("wasm.__wbindgen_exn_store(idx);", "wasm.__wbindgen_exn_store(idx); return fallback;"),
    ("return f.apply(this, args);", "return f(...args);"),
    (": function(", "("),
];

impl Host {
    fn arguments(self) -> &'static [&'static str] {
        match self {
            Self::Web => &["--target", "web"],
            Self::Package => &["--target", "web", "--omit-default-module-path"],
            Self::Node => &["--target", "nodejs"],
        }
    }
}

/// Prepares the client's module for each run of wasm-opt: it removes the messages of panics, and names functions by similarity.
const SHRINKER: &str = "tools/shrink-wasm";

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
/// A further run for the client's module, which every page downloads. It runs twice.
const AGAIN: &[&str] = &[
    "--optimize-level=2",
    "--shrink-level=1",
    "--skip-pass=simplify-locals",
    "--simplify-locals-nostructure",
    // Rust puts its stack first, so only a stack overflow reaches the lowest kilobyte of memory.
    "--low-memory-unused",
    "--optimize-added-constants-propagate",
    "--dae-optimizing",
    "--rse",
    "--precompute-propagate",
    "--optimize-instructions",
    "--code-folding",
    "--merge-blocks",
    "--remove-unused-brs",
    "--vacuum",
    "--coalesce-locals",
    "--reorder-locals",
    "--duplicate-function-elimination",
    "--reorder-functions-by-name",
];
/// The client's last run, after its functions were ordered again by their optimised bodies. With `AGAIN` it saves 1% of the download.
const LAST: &[&str] = &[
    "--optimize-level=2",
    "--shrink-level=2",
    "--pick-load-signs",
    "--precompute",
    "--optimize-instructions",
    "--dce",
    "--merge-locals",
    "--coalesce-locals",
    "--reorder-locals",
    "--vacuum",
    "--reorder-functions-by-name",
];
/// Keeps the names of functions, which the shrinker needs.
const NAMES: &[&str] = &["--debuginfo"];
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
    /// Makes the glue and returns the path of its JavaScript. What is made from the very same `.wasm` is kept.
    pub fn make(&self, workspace: &Workspace, setup: &Setup, built: &Path) -> Result<PathBuf> {
        let Self { name, build, host } = self;
        let node = setup.node()?;
        let wasm_bindgen = setup.bindgen()?;
        let out = workspace.target.join("glue").join(format!("{name}-{build:?}-{host:?}").to_lowercase());
        let script = out.join(name).with_extension("js");

        let binaryen = stamp::read(&workspace.node_modules().join("binaryen/package.json"))?;
        let shrinks = self.build == Build::Release && *name == "remuda_client";
        let runs: &[&[&str]] = match self.build {
            // No page of an application downloads the test provider, and optimising it takes the longest.
            Build::Release if *name == "remuda_testing" => &[&["--strip-debug"]],
            Build::Release if shrinks => {
                &[&[FAST, NAMES].concat(), &[AGAIN, NAMES].concat(), &[AGAIN, NAMES].concat(), &[LAST, STRIP].concat()]
            }
            Build::Release => &[&[FAST, STRIP].concat()],
            Build::Small => SMALL,
            Build::Dev => &[],
        };
        // The package's glue is patched in development builds too, so that the default tier tests the patches.
        let is_patched = self.build != Build::Dev || matches!(host, Host::Package);
        let is_minified = MINIFIED.contains(name);
        let host = format!("{:?}{is_patched}", host.arguments()).into_bytes();
        let dropped = if is_minified { CLEAN_UP.as_slice() } else { &[] };
        let minifier = format!("{}{UNUSED:?}{}", include_str!("import_names.rs"), dropped.concat()).into_bytes();
        let shrinker = workspace.root.join(SHRINKER);
        let shrinking = if shrinks { stamp::fingerprint_tree(&shrinker, &[])? } else { String::new() };
        let shrinking = shrinking.into_bytes();
        let inputs = [stamp::read(built)?, binaryen, runs.concat().join(" ").into_bytes(), host, minifier, shrinking];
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
            if shrinks {
                process::run(Command::new("node").arg(shrinker.join("main.mjs")).arg(&wasm))?;
            }
            // No feature flag: wasm-opt reads `target_features`, and what more it allowed browsers might refuse.
            process::run(node.program("wasm-opt").args(*flags).arg(&wasm).arg("-o").arg(&wasm))?;
        }
        if is_patched {
            let script = staged.join(self.name).with_extension("js");
            let text = String::from_utf8(stamp::read(&script)?)?;
            let text: String =
                text.split_inclusive('\n').filter(|line| !dropped.iter().any(|it| line.contains(it))).collect();
            stamp::write(&script, &UNUSED.iter().fold(text, |text, (old, new)| text.replace(old, new)))?;
        }
        // The verifier's few imports stay readable, so that a test can show what it needs of its host.
        if is_patched && *name != "remuda_verifier" {
            import_names::minify(&wasm, &staged.join(self.name).with_extension("js"))?;
        }
        if is_minified {
            let script = staged.join(self.name).with_extension("js");
            let given = ["--transform.define", MODULES_ALONE, "--minify", "--format", "esm", "--file"];
            process::run(node.program("rolldown").arg(&script).args(given).arg(&script))?;
        }
        stamp::remove_dir(&out)?;
        fs::rename(&staged, &out).with_context(|| format!("cannot make {}", out.display()))?;
        stamp.write()?;
        Ok(script)
    }
}
