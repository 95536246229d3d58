//! Each crate links its integration tests as one binary for each tier.
//! A file that neither `tests/main.rs` nor `tests/full.rs` declares would never run.

use std::fs;

use anyhow::{ensure, Result};

use crate::workspace::Workspace;

/// Fails when a test file or folder is not declared as a module.
pub fn run(workspace: &Workspace) -> Result<()> {
    for package in &workspace.packages {
        let main = package.dir.join("tests/main.rs");
        if !main.is_file() {
            continue;
        }
        let full = package.dir.join("tests/full.rs");
        let mut declarations = fs::read_to_string(&main)?;
        if full.is_file() {
            declarations += &fs::read_to_string(&full)?;
        }
        for entry in fs::read_dir(package.dir.join("tests"))? {
            let path = entry?.path();
            let is_module =
                path != main && path != full && (path.is_dir() || path.extension().is_some_and(|it| it == "rs"));
            let line = format!("mod {};", path.file_stem().unwrap_or_default().to_string_lossy());
            ensure!(!is_module || declarations.lines().any(|it| it == line), "add `{line}` to {}", main.display());
        }
    }
    Ok(())
}
