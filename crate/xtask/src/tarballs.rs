//! The npm tarballs: the package, and a platform package with the native programs for each target.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{ensure, Context, Result};

use crate::artefacts::Modules;
use crate::native::Providers;
use crate::setup::Setup;
use crate::step::{join, timed};
use crate::workspace::Workspace;
use crate::{pages, platform, process, version};

/// The folder that `cargo xtask package` writes to.
const RELEASE_FOLDER: &str = "dist";

/// Builds the tarballs as they ship, for this machine and for `others`. The package's path is first, and then this machine's.
pub fn release(workspace: &Workspace, setup: &Setup, others: &[String]) -> Result<Vec<PathBuf>> {
    version::check(workspace)?;
    let host = platform::host()?;
    let targets = std::iter::once(&host).chain(others.iter().filter(|target| **target != host));
    let build = |target: &String| Ok((target.clone(), platform::build(workspace, setup, target)?));
    // Each side has long steps that use one core.
    let (programs, _) = join(
        || targets.map(build).collect::<Result<Vec<_>>>(),
        || pages::build_package(workspace, setup, Modules::Release),
    )?;
    let folder = workspace.root.join(RELEASE_FOLDER);
    let tarballs = pack(workspace, &programs, &folder, &[])?;
    // The wiki has its own folder, so that `npm install ./remuda-*.tgz` leaves it out.
    let mut wiki = setup.node()?.npm();
    wiki.args(["run", "pack", "-w", "www", "--", "--out"]).arg(folder.join("wiki")).args(&tarballs);
    timed("tarball of the wiki", || process::run(&mut wiki))?;
    Ok(tarballs)
}

/// Writes the package and this machine's platform package into `folder`, with development builds of the native programs.
pub fn for_tests(workspace: &Workspace, setup: &Setup, folder: &Path) -> Result<Vec<PathBuf>> {
    pages::build_package(workspace, setup, Modules::Release)?;
    pack(workspace, &[(platform::host()?, Providers::build(workspace)?)], folder, &["--strip"])
}

fn pack(
    workspace: &Workspace,
    programs: &[(String, Providers)],
    folder: &Path,
    flags: &[&str],
) -> Result<Vec<PathBuf>> {
    let mut command = Command::new("node");
    command.current_dir(&workspace.root).args(["pkg/scripts/pack.mjs", "--out"]).arg(folder).args(flags);
    for (target, Providers { production, .. }) in programs {
        command.arg(target).arg(production.parent().context("the provider has no folder")?);
    }
    let printed = timed("tarballs", || process::output(&mut command))?;
    let paths: Vec<_> = printed.lines().map(PathBuf::from).collect();
    ensure!(paths.len() == programs.len() + 1, "pkg/scripts/pack.mjs must print a path for each tarball: {printed:?}");
    Ok(paths)
}
