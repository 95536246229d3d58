//! PostgreSQL. Each test that needs it starts a server of its own, in a temporary folder.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::browser::{apt_install, on_path};
use super::Step;

/// Debian installs each version below this folder, and puts none of the server's programs on `PATH`.
const DEBIAN: &str = "/usr/lib/postgresql";

pub(super) struct Postgres;

impl Step for Postgres {
    type Tool = PathBuf;
    const NAME: &'static str = "PostgreSQL";
    const WORK: &'static str = "apt-get install postgresql openssl (about 30 seconds)";

    fn find(&self) -> Result<Option<PathBuf>> {
        let named = std::env::var_os("POSTGRES_BIN").map(PathBuf::from);
        let listed = on_path("initdb").and_then(|file| Some(file.canonicalize().ok()?.parent()?.to_owned()));
        let packaged = Path::new(DEBIAN).read_dir().into_iter().flatten().flatten().map(|it| it.path().join("bin"));
        let is_complete =
            |folder: &PathBuf| ["initdb", "pg_ctl", "psql"].iter().all(|name| folder.join(name).is_file());
        Ok(named.into_iter().chain(listed).chain(packaged).find(is_complete))
    }

    fn make(&self) -> Result<PathBuf> {
        let advice = "install PostgreSQL, and put initdb on PATH or set POSTGRES_BIN to its folder";
        apt_install(&["postgresql", "openssl"]).context(advice)?;
        self.find()?.context(advice)
    }
}
