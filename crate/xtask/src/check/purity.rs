//! The pure crates need nothing of their host: linked for wasm32, their import section is empty.
//!
//! A module links in what is reachable from its exports, and pure crates export nothing, so an ordinary link would
//! prove little. Here the whole of every archive is linked, and nothing is removed as unreachable.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::Path;

use anyhow::{ensure, Result};
use wasmparser::{Parser, Payload};

use super::PURE;
use crate::setup::Setup;
use crate::workspace::Workspace;
use crate::{process, stamp, wasm};

/// Builds the pure crates, links them and all that they depend on, and reads the imports.
pub fn run(workspace: &Workspace, setup: &Setup) -> Result<()> {
    let toolchain = setup.wasm_toolchain()?;
    let mut tree = toolchain.cargo(workspace, "tree");
    tree.args(["--edges", "normal,no-proc-macro", "--prefix", "none", "--no-dedupe"]);
    // Selecting the tests too resolves the features, and so the optional dependencies, of their build.
    let selected = PURE.iter().chain(&[wasm::BROWSER_TESTS, wasm::VECTORS, wasm::TEST_APP]);
    let trees = process::output(tree.args(selected.flat_map(|name| ["-p", name])))?;
    let pure = trees.split("\n\n").filter(|tree| tree.split(' ').next().is_some_and(|root| PURE.contains(&root)));
    let crates: BTreeSet<_> = pure.flat_map(str::lines).filter_map(|line| line.split(' ').next()).collect();
    // The wasm tests depend on every pure crate, so their build has all the archives.
    let compiled = wasm::compile_tests(workspace, setup)?;
    // What is built for this machine (build scripts, macros) is in other folders.
    let dir = toolchain.target_dir(workspace).join("wasm32-unknown-unknown");
    let mut archives = Vec::new();
    for name in crates {
        let own = compiled.0.iter().filter(|artifact| artifact.package == name);
        let before = archives.len();
        archives.extend(own.filter_map(|artifact| artifact.file("rlib")).filter(|file| file.starts_with(&dir)));
        ensure!(archives.len() > before, "cargo built no wasm32 archive of {name}");
    }

    let source = dir.join("empty.rs");
    let wasm = dir.join("empty.wasm");
    stamp::write(&source, "")?;
    let mut rustc = toolchain.rustc();
    rustc.args(["--crate-type", "cdylib", "-o"]).arg(&wasm).arg(&source);
    let whole = [Path::new("--no-gc-sections"), Path::new("--whole-archive")];
    for argument in whole.into_iter().chain(archives.iter().map(|file| file.as_path())) {
        let mut option = OsString::from("link-arg=");
        option.push(argument);
        rustc.arg("-C").arg(option);
    }
    process::run(&mut rustc)?;
    let imports = imports(&stamp::read(&wasm)?)?;
    ensure!(imports.is_empty(), "pure crates need of their host: {}", imports.join(", "));
    println!("{} pure crates in {} archives, no import", PURE.len(), archives.len());
    Ok(())
}

/// The imports of a module, each as `module.name`.
fn imports(wasm: &[u8]) -> Result<Vec<String>> {
    let mut found = Vec::new();
    for payload in Parser::new(0).parse_all(wasm) {
        if let Payload::ImportSection(section) = payload? {
            for import in section.into_imports() {
                found.push(import.map(|it| format!("{}.{}", it.module, it.name))?);
            }
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    #[test]
    fn imports_are_listed() {
        // A type section, then the imports env.now (function 0) and env.memory (a memory of 1 to 2 pages).
        let wasm =
            b"\0asm\x01\0\0\0\x01\x05\x01\x60\0\x01\x7e\x02\x1a\x02\x03env\x03now\0\0\x03env\x06memory\x02\x01\x01\x02";
        assert_eq!(super::imports(wasm).unwrap(), ["env.now", "env.memory"]);
    }
}
