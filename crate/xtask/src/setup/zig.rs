//! cargo-zigbuild and Zig, which link Linux programs for an old glibc and for other processors.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use super::{cache, Step};
use crate::{process, stamp};

/// Both projects publish their programs on PyPI.
const PACKAGES: [&str; 2] = ["cargo-zigbuild==0.23.0", "ziglang==0.15.2"];

/// The installed programs.
pub struct Zig(PathBuf);

impl Zig {
    /// A command that takes the arguments of `cargo build`.
    pub fn cargo_build(&self, root: &Path) -> Command {
        let mut command = Command::new(self.0.join("bin/cargo-zigbuild"));
        command.current_dir(root).arg("zigbuild").env("CARGO_ZIGBUILD_ZIG_PATH", self.0.join("ziglang/zig"));
        command
    }
}

pub(super) struct ZigPackages;

fn installed() -> Result<PathBuf> {
    Ok(cache::dir()?.join(format!("zig-{}-{}", std::env::consts::ARCH, stamp::fingerprint(&PACKAGES))))
}

impl Step for ZigPackages {
    type Tool = Zig;
    const NAME: &'static str = "Zig";
    const WORK: &'static str = "pip install into the user's cache (about 15 seconds, once per user)";

    fn find(&self) -> Result<Option<Zig>> {
        Ok(Some(installed()?).filter(|folder| folder.is_dir()).map(Zig))
    }

    fn make(&self) -> Result<Zig> {
        let folder = installed()?;
        cache::install(&folder, |staged, _| {
            let mut pip = Command::new("python3");
            pip.args(["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-compile", "--no-deps"]);
            process::run(pip.args(["--only-binary", ":all:", "--target"]).arg(staged).args(PACKAGES))
        })
        .context("install Python 3 with pip")?;
        Ok(Zig(folder))
    }
}
