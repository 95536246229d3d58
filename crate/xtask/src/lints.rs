//! Clippy compiles our crates in development builds, so linting needs no build of its own.
//!
//! Release builds never use it, because it switches off some of the compiler's optimisations.

use std::process::Command;
use std::sync::LazyLock;

use anyhow::{ensure, Result};
use serde_json::Value;

use crate::process;

static IS_INSTALLED: LazyLock<bool> =
    LazyLock::new(|| Command::new("clippy-driver").arg("--version").output().is_ok_and(|it| it.status.success()));

/// Makes a cargo command lint the crates that it compiles. Without Clippy the command only compiles them.
pub fn enable(cargo: &mut Command) -> &mut Command {
    cargo.args(IS_INSTALLED.then_some("--config=build.rustc-workspace-wrapper='clippy-driver'"))
}

/// Runs a build, and fails if it has warnings. Cargo repeats the warnings of crates that are up to date.
pub fn deny_warnings(cargo: &mut Command) -> Result<()> {
    ensure!(*IS_INSTALLED, "Clippy is not installed: run `rustup component add clippy`");
    let mut warnings = 0;
    process::run_lines(cargo.arg("--message-format=json"), |line| {
        if let Some(text) = diagnostic(line) {
            eprint!("{text}");
            warnings += 1;
        }
        Ok(())
    })?;
    ensure!(warnings == 0, "the build has {warnings} warnings");
    Ok(())
}

/// The text of a warning or an error, if the line of cargo's output is one.
fn diagnostic(line: &str) -> Option<String> {
    let message: Value = serde_json::from_str(line).ok()?;
    Some(message["message"]["rendered"].as_str()?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::diagnostic;

    #[test]
    fn only_compiler_messages_are_diagnostics() {
        let warning = r#"{"reason":"compiler-message","message":{"level":"warning","rendered":"warning: unused"}}"#;
        assert_eq!(diagnostic(warning).as_deref(), Some("warning: unused"));
        assert_eq!(diagnostic(r#"{"reason":"build-finished","success":true}"#), None);
    }
}
