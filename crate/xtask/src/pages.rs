//! Builds the npm package and the demo pages. A build is skipped when its inputs have not changed.

use std::path::Path;

use anyhow::Result;

use crate::artefacts::{self, Modules};
use crate::process;
use crate::setup::{NodeTools, Setup};
use crate::stamp::{self, Stamp};
use crate::step::timed;
use crate::workspace::Workspace;

/// Where Vite puts the pages.
pub const PAGES: &str = "www/dist";

/// Builds the wasm modules and the npm package.
pub fn build_package(workspace: &Workspace, setup: &Setup, modules: Modules) -> Result<NodeTools> {
    artefacts::build(workspace, setup, modules)?;
    bundle_package(workspace, setup)
}

/// Builds the wasm modules, the npm package and the pages.
pub fn build_pages(workspace: &Workspace, setup: &Setup, modules: Modules) -> Result<()> {
    artefacts::build(workspace, setup, modules)?;
    bundle_pages(workspace, setup)
}

/// Builds the npm package and the pages from the modules in `pkg/generated`.
pub fn bundle_pages(workspace: &Workspace, setup: &Setup) -> Result<()> {
    npm_build(workspace, &bundle_package(workspace, setup)?, "www", &["pkg", "www"])
}

/// Builds the demo's first pages into `folder`, with a placeholder for each other page.
pub fn build_first_pages(workspace: &Workspace, setup: &Setup, folder: &Path) -> Result<()> {
    let mut vite = build_package(workspace, setup, Modules::First)?.program("vite");
    vite.current_dir(workspace.root.join("www"));
    vite.args(["build", "--mode=first-pages", "--logLevel=error", "--emptyOutDir", "--outDir"]).arg(folder);
    timed("first pages", || process::run(&mut vite))
}

fn bundle_package(workspace: &Workspace, setup: &Setup) -> Result<NodeTools> {
    let node = setup.node()?;
    // The package holds the auditor, which is made of the pages' sources.
    let sources = ["pkg", "www/audit", "www/audit.html", "www/lanes", "www/public", "www/shared"];
    npm_build(workspace, &node, "pkg", &sources)?;
    Ok(node)
}

fn npm_build(workspace: &Workspace, node: &NodeTools, folder: &str, sources: &[&str]) -> Result<()> {
    // `generated/inline` is an output of the package's build.
    const NOT_INPUTS: [&str; 6] = [".stamp", "dist", "docs", "inline", "node_modules", "test"];
    let paths = sources.iter().chain(&["package-lock.json"]).map(|path| workspace.root.join(path));
    let inputs = paths.map(|path| stamp::fingerprint_tree(&path, &NOT_INPUTS)).collect::<Result<Vec<_>>>()?;
    let dist = workspace.root.join(folder).join("dist");
    let stamp = Stamp::new(dist.join(".stamp"), &inputs);
    if stamp.is_current() {
        return Ok(());
    }
    stamp::remove_dir(&dist)?;
    timed(&format!("npm build of {folder}"), || process::run(node.npm().args(["run", "build", "-w", folder])))?;
    stamp.write()
}
