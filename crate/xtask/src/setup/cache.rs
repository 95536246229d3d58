//! The per-user folder for tools that outlive one clone of the project.

use std::env;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::stamp;

/// `$XDG_CACHE_HOME/remuda`, else `~/.cache/remuda`.
pub fn dir() -> Result<PathBuf> {
    let base = match env::var_os("XDG_CACHE_HOME").filter(|dir| !dir.is_empty()) {
        Some(dir) => PathBuf::from(dir),
        None => PathBuf::from(
            env::var_os("HOME").context("neither XDG_CACHE_HOME nor HOME is set: there is nowhere to keep tools")?,
        )
        .join(".cache"),
    };
    Ok(base.join("remuda"))
}

/// Waits until no other process holds the lock at `file`, and holds it until the result is dropped.
fn lock(file: &Path) -> Result<File> {
    if let Some(dir) = file.parent() {
        fs::create_dir_all(dir).with_context(|| format!("cannot make {}", dir.display()))?;
    }
    let held = File::create(file).with_context(|| format!("cannot make {}", file.display()))?;
    if held.try_lock().is_err() {
        eprintln!("waiting for another set-up, which holds {}", file.display());
        held.lock().with_context(|| format!("cannot lock {}", file.display()))?;
    }
    Ok(held)
}

/// Makes the folder `dir` once, in one step, so that an interruption leaves no half of an installation: `fill` is given an
/// empty folder that becomes it, and one to compile in.
pub fn install(dir: &Path, fill: impl FnOnce(&Path, &Path) -> Result<()>) -> Result<()> {
    let beside = |suffix: &str| {
        let mut path = dir.to_path_buf().into_os_string();
        path.push(suffix);
        PathBuf::from(path)
    };
    let _held = lock(&beside(".lock"))?;
    if dir.is_dir() {
        return Ok(());
    }
    let (staged, build) = (beside(".staged"), beside(".build"));
    if staged.exists() {
        fs::remove_dir_all(&staged).with_context(|| format!("cannot remove {}", staged.display()))?;
    }
    fs::create_dir_all(&staged).with_context(|| format!("cannot make {}", staged.display()))?;
    fill(&staged, &build)?;
    fs::rename(&staged, dir).with_context(|| format!("cannot make {}", dir.display()))?;
    stamp::remove_dir(&build)
}
