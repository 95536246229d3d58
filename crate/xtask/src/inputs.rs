//! The files that each suite of the default tier reads, so that `cargo xtask test --changed` can skip a suite.
//!
//! A suite that passes leaves a stamp of its inputs in the target folder. It is skipped while that stamp is current.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::process;
use crate::stamp::{self, Stamp};
use crate::suites::Suite;
use crate::workspace::Workspace;

/// A set of files, as git's pathspecs. An exclusion applies only to its own set.
type Files = &'static [&'static str];

const EVERYTHING: Files = &["."];
/// The sources of the modules, the providers and xtask.
const CRATES: Files = &[".cargo", "Cargo.*", "tools", "crate", ":!crate/*/tests/*", ":!crate/*/tests.rs", ":!*.md"];
/// The sources of the npm package and the pages.
const PAGES: Files = &[".npmrc", "package*.json", "pkg", "www", ":!pkg/test", ":!www/test", ":!*.md"];
const MANUAL: Files = &["README.md", "pkg/*.md", "www/*.md", "docs", "spec"];
const RUST_TESTS: Files = &["crate", "fuzz", "spec", "vectors", "www/public", "pkg/test/*.json"];
/// Rust tests compare these files with their own lists.
const MIRRORS: Files = &["pkg/src/common/codes.ts", "pkg/src/testing/lies.ts", "pkg/src/cbqs/messages/message.ts"];
const PACKAGE_SUPPORT: Files = &["pkg/test", ":!pkg/test/*.test.*"];
const BROWSER_SUPPORT: Files = &["tests-wasm/support", "tests-wasm/e2e", ":!tests-wasm/e2e/tests"];

fn files_of(suite: Suite) -> &'static [Files] {
    match suite {
        Suite::Demo => &[CRATES, PAGES, BROWSER_SUPPORT],
        Suite::Rust => &[CRATES, RUST_TESTS, MIRRORS],
        Suite::Vectors => &[CRATES, &["vectors"]],
        Suite::World => &[CRATES, PAGES, MANUAL, PACKAGE_SUPPORT, &["tests-wasm/support", "tests-wasm/world"]],
        Suite::E2e => {
            &[CRATES, PAGES, MANUAL, PACKAGE_SUPPORT, &["examples", "vectors", "tests-wasm", ":!tests-wasm/world"]]
        }
        // The manual's tests in `npm` read every source file, as `check` does.
        _ => &[EVERYTHING],
    }
}

/// The stamp of a suite's inputs as they are now.
pub fn stamp(workspace: &Workspace, suite: Suite) -> Result<Stamp> {
    // Variables such as `REMUDA_SEED` change what a suite tests.
    let variables = std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("REMUDA_"));
    let mut variables: Vec<_> = variables.collect();
    variables.sort();
    let inputs = [fingerprint(&workspace.root, suite)?, stamp::fingerprint(&variables)];
    Ok(Stamp::new(workspace.target.join("passed").join(suite.name()), &inputs))
}

/// A fingerprint of the names and contents of a suite's files. Files that git ignores do not count.
fn fingerprint(root: &Path, suite: Suite) -> Result<String> {
    let mut names = Vec::new();
    for files in files_of(suite) {
        let mut git = Command::new("git");
        git.current_dir(root).args(["ls-files", "-z", "--cached", "--others", "--exclude-standard", "--"]);
        names.extend(process::output(git.args(*files))?.split('\0').map(str::to_owned));
    }
    // Git also lists a deleted file until the deletion is staged.
    names.retain(|name| root.join(name).is_file());
    names.sort();
    let contents = names.iter().map(|name| stamp::fingerprint_tree(&root.join(name), &[]));
    let contents = contents.collect::<Result<Vec<_>>>()?;
    Ok(stamp::fingerprint(&[names, contents]))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;
    use std::process::Command;

    use super::fingerprint;
    use crate::suites::Suite;
    use crate::{process, stamp};

    fn repository() -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        process::run(Command::new("git").current_dir(&folder).args(["init", "--quiet"])).unwrap();
        stamp::write(&folder.path().join(".gitignore"), "dist").unwrap();
        folder
    }

    /// The names of the default tier's suites that a change would run again.
    fn affected(root: &Path, change: impl FnOnce()) -> String {
        let before: Vec<_> = Suite::default_tier().map(|suite| (suite, fingerprint(root, suite).unwrap())).collect();
        change();
        let changed = before.into_iter().filter(|(suite, old)| fingerprint(root, *suite).unwrap() != *old);
        changed.map(|(suite, _)| suite.name()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_file_affects_the_suites_that_read_it() {
        let folder = repository();
        for (file, suites) in [
            ("crate/wire/src/lib.rs", "demo rust vectors check npm world e2e"),
            ("crate/wire/tests/bounds.rs", "rust check npm"),
            ("pkg/src/index.ts", "demo check npm world e2e"),
            ("pkg/src/common/codes.ts", "demo rust check npm world e2e"),
            ("pkg/docs/build/react.md", "check npm world e2e"),
            ("pkg/test/error.test.ts", "check npm"),
            ("tests-wasm/world/tests/queue.test.ts", "check npm world"),
            ("tests-wasm/e2e/tests/chat.spec.ts", "check npm e2e"),
            ("tests-wasm/support/unchecked-grant.mjs", "demo check npm world e2e"),
            ("pkg/test/blocks.ts", "check npm world e2e"),
            ("pkg/dist/index.js", ""),
        ] {
            let write = || stamp::write(&folder.path().join(file), "new").unwrap();
            assert_eq!(affected(folder.path(), write), suites, "{file}");
        }
    }

    #[test]
    fn an_edit_and_a_deletion_are_changes_but_staging_is_none() {
        let folder = repository();
        let file = folder.path().join("pkg/test/error.test.ts");
        stamp::write(&file, "old").unwrap();
        let stage = || process::run(Command::new("git").current_dir(&folder).args(["add", "."])).unwrap();
        assert_eq!(affected(folder.path(), stage), "");
        assert_eq!(affected(folder.path(), || stamp::write(&file, "new").unwrap()), "check npm");
        assert_eq!(affected(folder.path(), || fs::remove_file(&file).unwrap()), "check npm");
    }
}
