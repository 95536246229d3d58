//! wasm-bindgen's command line tools, at exactly the version of the library that the workspace locks.
//!
//! A matching version on `PATH` is used as it is.
//! Otherwise they are built from `tools/wasm-bindgen`, outside the workspace, and installed into the per-user cache, so that a
//! second clone finds them there.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{ensure, Context, Result};

use super::browser::on_path;
use super::{cache, Step};
use crate::{artifact, process, stamp};

pub(super) const GENERATOR: &str = "wasm-bindgen";
pub(super) const TEST_RUNNER: &str = "wasm-bindgen-test-runner";

pub(super) struct Bindgen<'a> {
    pub root: &'a Path,
    pub program: &'static str,
}

impl Bindgen<'_> {
    fn sources(&self) -> PathBuf {
        self.root.join("tools/wasm-bindgen")
    }

    fn version(&self) -> Result<String> {
        let tools = read_text(&self.sources().join("Cargo.lock"))?;
        let version = locked_version(&tools, "wasm-bindgen-cli")
            .context("tools/wasm-bindgen/Cargo.lock locks no wasm-bindgen-cli")?;
        let workspace = read_text(&self.root.join("Cargo.lock"))?;
        if let Some(library) = locked_version(&workspace, "wasm-bindgen") {
            ensure!(
                library == version,
                "Cargo.lock has wasm-bindgen {library}, tools/wasm-bindgen has {version}: glue and tools must agree; change both"
            );
        }
        Ok(version)
    }

    /// The installed programs' folder. What they do depends on their sources and not on the compiler that built them.
    fn installed(&self, program: &str) -> Result<PathBuf> {
        let version = self.version()?;
        let files = ["Cargo.toml", "Cargo.lock", "src/bin/wasm-bindgen.rs", "src/bin/wasm-bindgen-test-runner.rs"];
        let sources = files.iter().map(|file| stamp::read(&self.sources().join(file))).collect::<Result<Vec<_>>>()?;
        let fingerprint = stamp::fingerprint(&sources);
        let (os, arch) = (std::env::consts::OS, std::env::consts::ARCH);
        Ok(cache::dir()?.join(format!("{program}-{version}-{arch}-{os}-{fingerprint}")))
    }
}

impl Step for Bindgen<'_> {
    type Tool = PathBuf;
    const NAME: &'static str = "wasm-bindgen";
    const WORK: &'static str = "compiling it (about a minute, once per user)";

    fn find(&self) -> Result<Option<PathBuf>> {
        let version = self.version()?;
        let has_version = |program: &PathBuf| {
            let printed = process::output(Command::new(program).arg("--version"));
            printed.is_ok_and(|text| text.split_whitespace().nth(1) == Some(&version))
        };
        // The test runner's build includes the generator.
        let cached = [self.installed(TEST_RUNNER)?, self.installed(GENERATOR)?].map(|dir| dir.join(self.program));
        Ok(on_path(self.program).filter(has_version).or(cached.into_iter().find(|file| file.is_file())))
    }

    fn make(&self) -> Result<PathBuf> {
        cache::install(&self.installed(self.program)?, |staged, build| {
            let mut cargo = Command::new("cargo");
            cargo.current_dir(self.sources()).args(["build", "--release", "--locked", "--target-dir"]).arg(build);
            cargo.args((self.program == TEST_RUNNER).then_some("--all-features"));
            for built in artifact::build(&mut cargo)? {
                if let Some(from) = built.executable {
                    fs::copy(&from, staged.join(built.name))
                        .with_context(|| format!("cannot copy {}", from.display()))?;
                }
            }
            Ok(())
        })?;
        self.find()?.context("the tools were built but are not where they were put")
    }
}

fn read_text(file: &Path) -> Result<String> {
    fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))
}

/// The version that a `Cargo.lock` has of a package.
fn locked_version(lock: &str, package: &str) -> Option<String> {
    let mut lines = lock.lines().skip_while(|line| *line != format!("name = \"{package}\"")).skip(1);
    let version = lines.next()?.strip_prefix("version = \"")?.strip_suffix('"')?;
    Some(version.to_owned())
}

#[cfg(test)]
mod tests {
    use super::locked_version;

    const LOCK: &str = "[[package]]\nname = \"wasm-bindgen\"\nversion = \"0.2.130\"\n\n[[package]]\nname = \"other\"\nversion = \"1.0.0\"\n";

    #[test]
    fn a_locked_version_is_found_by_exact_name() {
        assert_eq!(locked_version(LOCK, "wasm-bindgen").as_deref(), Some("0.2.130"));
        assert_eq!(locked_version(LOCK, "wasm"), None);
    }
}
