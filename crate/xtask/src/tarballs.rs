//! The two npm tarballs: the package, and the native programs for this machine.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{bail, Result};

use crate::artefacts::Modules;
use crate::native::Providers;
use crate::setup::Setup;
use crate::step::timed;
use crate::workspace::Workspace;
use crate::{pages, process};

/// The folder that `cargo xtask package` writes to.
const RELEASE_FOLDER: &str = "dist";

pub struct Tarballs {
    pub main: PathBuf,
    pub platform: PathBuf,
}

/// Builds both tarballs as they ship, and prints their paths.
pub fn release(workspace: &Workspace, setup: &Setup) -> Result<()> {
    let Tarballs { main, platform } = build(workspace, setup, "release", &workspace.root.join(RELEASE_FOLDER))?;
    println!("\nThe package:          {}\nThe platform package: {}", main.display(), platform.display());
    Ok(())
}

/// Writes both tarballs into `folder`. The native programs use the cargo profile `profile`.
pub fn build(workspace: &Workspace, setup: &Setup, profile: &str, folder: &Path) -> Result<Tarballs> {
    pages::build_package(workspace, setup, Modules::Release)?;
    let providers = timed("native programs", || Providers::build(workspace, profile))?;
    let mut command = Command::new("node");
    command.current_dir(&workspace.root).args(["pkg/scripts/pack.mjs", "--out"]).arg(folder);
    command.arg("--provider").arg(providers.production).arg("--dev-provider").arg(providers.development);
    command.args((profile == "dev").then_some("--strip"));
    let printed = timed("tarballs", || process::output(&mut command))?;
    match printed.lines().collect::<Vec<_>>()[..] {
        [main, platform] => Ok(Tarballs { main: main.into(), platform: platform.into() }),
        _ => bail!("pkg/scripts/pack.mjs must print two paths, but printed {printed:?}"),
    }
}
