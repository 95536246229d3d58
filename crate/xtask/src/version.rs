//! The version. It stands in `pkg/package.json`, and `cargo xtask codegen` copies it to the files that need it.

use std::fs;
use std::process::Command;

use anyhow::{bail, ensure, Context, Result};
use serde_json::Value;

use crate::workspace::Workspace;
use crate::{process, stamp};

const SOURCE: &str = "pkg/package.json";
const CHANGELOG: &str = "pkg/CHANGELOG.md";
/// Its first table lists each release and its commit.
const RELEASES: &str = "fixtures/README.md";
/// The sources of the tarballs.
const CONTENTS: [&str; 4] = ["Cargo.lock", "Cargo.toml", "crate", "pkg"];

/// Each copy: its file, and the text that leads to the version's opening quote.
const COPIES: [(&str, &str); 6] = [
    ("Cargo.toml", "[workspace.package]\nversion = "),
    ("package.json", "\n  \"version\": "),
    ("package-lock.json", "\n  \"version\": "),
    ("package-lock.json", "\"\": {\n      \"name\": \"remuda\",\n      \"version\": "),
    ("package-lock.json", "\"pkg\": {\n      \"name\": \"remuda\",\n      \"version\": "),
    ("pkg/src/common/version.ts", "VERSION: string = "),
];

fn read(workspace: &Workspace, path: &str) -> Result<String> {
    fs::read_to_string(workspace.root.join(path)).with_context(|| format!("cannot read {path}"))
}

fn current(workspace: &Workspace) -> Result<String> {
    let manifest: Value = serde_json::from_str(&read(workspace, SOURCE)?).context(SOURCE)?;
    Ok(manifest["version"].as_str().with_context(|| format!("{SOURCE} has no version"))?.to_owned())
}

/// Updates the copies. With `check`, it fails if one differs.
pub fn copy(workspace: &Workspace, check: bool) -> Result<()> {
    let version = current(workspace)?;
    for (path, lead) in COPIES {
        let old = read(workspace, path)?;
        let new = with_version(&old, lead, &version).with_context(|| format!("{path} has no {lead:?}"))?;
        if new == old {
            continue;
        }
        ensure!(!check, "{path} does not have version {version} of {SOURCE}: run `cargo xtask codegen`");
        stamp::write(&workspace.root.join(path), &new)?;
        if path == "Cargo.toml" {
            process::run(Command::new("cargo").current_dir(&workspace.root).args(["update", "--workspace"]))?;
        }
        println!("written: {path}");
    }
    Ok(())
}

fn with_version(text: &str, lead: &str, version: &str) -> Option<String> {
    let (before, rest) = text.split_once(lead)?;
    let (_, after) = rest.strip_prefix('"')?.split_once('"')?;
    Some(format!("{before}{lead}\"{version}\"{after}"))
}

/// Fails if the package has the number of a release but other contents, or if the changelog starts with another version.
pub fn check(workspace: &Workspace) -> Result<()> {
    copy(workspace, true)?;
    let version = current(workspace)?;
    let is_unchanged_since = |commit: &str| {
        let mut git = Command::new("git");
        process::run(git.current_dir(&workspace.root).args(["diff", "--quiet", commit, "--"]).args(CONTENTS)).is_ok()
    };
    judge(&version, &read(workspace, RELEASES)?, &read(workspace, CHANGELOG)?, is_unchanged_since)
}

fn judge(version: &str, releases: &str, changelog: &str, is_unchanged_since: impl Fn(&str) -> bool) -> Result<()> {
    let rows: Vec<_> =
        releases.lines().filter_map(|row| row.strip_prefix("| ")?.strip_suffix("/` |")?.split_once(" | `")).collect();
    ensure!(!rows.is_empty(), "{RELEASES} lists no release");
    if let Some((_, commit)) =
        rows.iter().find(|(released, commit)| *released == version && !is_unchanged_since(commit))
    {
        bail!(
            "version {version} was released as commit {commit}, and the sources differ from that commit: \
             raise the version in {SOURCE}, and run `cargo xtask codegen`"
        );
    }
    let newest = changelog.lines().find_map(|line| line.strip_prefix("## ")).unwrap_or_default();
    ensure!(newest == version, "the first section of {CHANGELOG} is {newest:?}, but the version is {version}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{judge, with_version};

    const RELEASES: &str = "| Release | Folder |\n|---|---|\n| 0.1.0 | `aaa/` |\n| 0.2.0 | `bbb/` |\n";

    #[test]
    fn a_released_number_needs_the_contents_of_its_release() {
        let refusal = judge("0.2.0", RELEASES, "## 0.2.0", |commit| commit == "aaa").unwrap_err().to_string();
        assert!(refusal.starts_with("version 0.2.0 was released as commit bbb"), "{refusal}");
        judge("0.2.0", RELEASES, "## 0.2.0", |commit| commit == "bbb").unwrap();
        judge("0.3.0", RELEASES, "## 0.3.0\n## 0.2.0", |_| false).unwrap();
    }

    #[test]
    fn the_changelog_starts_with_the_version() {
        assert!(judge("0.3.0", RELEASES, "## Unreleased\n## 0.3.0", |_| false).is_err());
    }

    #[test]
    fn only_the_first_version_after_the_lead_changes() {
        assert_eq!(
            with_version("a = \"1\"\nv = \"1\"\nv = \"1\"", "v = ", "2").unwrap(),
            "a = \"1\"\nv = \"2\"\nv = \"1\""
        );
    }
}
