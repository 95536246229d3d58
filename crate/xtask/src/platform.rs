//! The native programs as they ship, for one target.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::artefacts::install_file;
use crate::native::Providers;
use crate::process;
use crate::setup::Setup;
use crate::step::timed;
use crate::workspace::Workspace;

/// The oldest glibc that Rust's standard library supports.
const GLIBC: &str = "2.17";

/// This machine's target triple.
pub fn host() -> Result<String> {
    Ok(process::output(Command::new("rustc").args(["--print", "host-tuple"]))?.trim().to_owned())
}

/// Builds both providers. Those for this machine end in `target/release`, whichever linker made them.
pub fn build(workspace: &Workspace, setup: &Setup, target: &str) -> Result<Providers> {
    let is_host = target == host()?;
    if !is_host {
        process::run(Command::new("rustup").args(["target", "add", target]))?;
    }
    let mut cargo = cargo_build(workspace, setup, target, is_host)?;
    let built = timed(&format!("native programs for {target}"), || Providers::build_release(&mut cargo))?;
    if !is_host {
        return Ok(built);
    }
    let install = |program: PathBuf| -> Result<PathBuf> {
        let installed = workspace.target.join("release").join(program.file_name().context("a program has no name")?);
        install_file(&program, &installed)?;
        Ok(installed)
    };
    Ok(Providers { production: install(built.production)?, development: install(built.development)? })
}

fn cargo_build(workspace: &Workspace, setup: &Setup, target: &str, is_host: bool) -> Result<Command> {
    if target.contains("-linux-") {
        match setup.zig() {
            Ok(zig) => {
                let versioned = if target.ends_with("-gnu") { format!("{target}.{GLIBC}") } else { target.to_owned() };
                let mut command = zig.cargo_build(&workspace.root);
                command.args(["--target", &versioned]);
                return Ok(command);
            }
            Err(error) if is_host => {
                eprintln!(
                    "warning: {error:#}\nwarning: without Zig, the programs need this machine's version of glibc"
                );
            }
            Err(error) => return Err(error),
        }
    }
    let mut command = Command::new("cargo");
    command.current_dir(&workspace.root).args(["build", "--target", target]);
    Ok(command)
}
