//! What the npm package states and others decide: the codes of `spec/VERDICTS.md` and of the client's sources, the
//! bounds of `wire`, and the database's version. Written into its sources and checked in.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::path::Path;

use anyhow::{bail, ensure, Context, Result};

use crate::workspace::Workspace;
use crate::{error_codes, stamp};

const VERDICTS: &str = "spec/VERDICTS.md";
const BOUNDS: &str = "crate/wire/src/bound.rs";
const SCHEMA: &str = "crate/web/src/database/schema.rs";
const DATABASE_VERSION_OUT: &str = "pkg/src/runtime/database-version.ts";
const CODES_OUT: &str = "pkg/src/common/codes.ts";
const LIMITS_OUT: &str = "pkg/src/cbqs/limits.ts";
const ERRORS_PAGE: &str = "pkg/docs/reference/errors.md";

const ERRORS_HEAD: &str = include_str!("errors-head.md");

/// Writes sources and pages, or only says whether they are up to date.
pub fn run(workspace: &Workspace, check: bool) -> Result<()> {
    let table = read(&workspace.root, VERDICTS)?;
    let bounds = read(&workspace.root, BOUNDS)?;
    let limits = limits(&bounds);
    let others = error_codes::find(&workspace.root)?;
    let made = [
        (CODES_OUT, codes(&table, &others)?),
        (LIMITS_OUT, limits_source(&limits)),
        (DATABASE_VERSION_OUT, database_version(&read(&workspace.root, SCHEMA)?)?),
        (ERRORS_PAGE, errors_page(&table, &others)),
    ];
    for (path, text) in made {
        let file = workspace.root.join(path);
        if fs::read_to_string(&file).is_ok_and(|old| old == text) {
            continue;
        }
        if check {
            bail!("{path} is not what its sources say: run `cargo xtask codegen`");
        }
        stamp::write(&file, &text)?;
        println!("written: {path}");
    }
    Ok(())
}

fn read(root: &Path, path: &str) -> Result<String> {
    fs::read_to_string(root.join(path)).with_context(|| path.to_owned())
}

fn database_version(schema: &str) -> Result<String> {
    let declared = schema.lines().find_map(|line| line.strip_prefix("const VERSION: u32 = "));
    let version = declared.with_context(|| format!("{SCHEMA} declares no VERSION"))?;
    Ok(format!(
        "// Written by `cargo xtask codegen` from {SCHEMA}. Do not edit.\n\n\
         export const DATABASE_VERSION: number = {version}\n"
    ))
}

fn codes(table: &str, others: &BTreeMap<String, String>) -> Result<String> {
    let verdicts = verdicts(table);
    ensure!(!verdicts.is_empty() && !others.is_empty(), "no code was found");
    let mut text = format!(
        "// Written by `cargo xtask codegen` from {VERDICTS} and the sources of the client. Do not edit.\n\n\
         /** Every verdict on what a peer said, and its remedy. */\nexport interface Verdicts {{\n"
    );
    for (code, Verdict { remedy, .. }) in verdicts {
        writeln!(text, "  {code:?}: {remedy:?};")?;
    }
    text.push_str("}\n\n/** What this side, its store, its connection or the provider can fail with. */\nexport type FailureCode =\n");
    let lines: Vec<_> = others.keys().map(|code| format!("  | {code:?}")).collect();
    writeln!(text, "{};", lines.join("\n"))?;
    Ok(text)
}

/// What a row of the table says of its code.
#[derive(Debug, PartialEq)]
struct Verdict<'a> {
    meaning: &'a str,
    remedy: &'a str,
}

/// Each row of a table whose first cell is a code.
fn verdicts(markdown: &str) -> BTreeMap<&str, Verdict<'_>> {
    markdown.lines().filter_map(verdict).collect()
}

/// `| code | section | meaning | remedy |`
fn verdict(line: &str) -> Option<(&str, Verdict<'_>)> {
    let (code, cells) = line.strip_prefix("| `")?.split_once("` | ")?;
    let (said, remedy) = cells.strip_suffix(" |")?.rsplit_once(" | ")?;
    let (_, meaning) = said.split_once(" | ")?;
    code.contains('/').then_some((code, Verdict { meaning, remedy }))
}

fn errors_page(table: &str, others: &BTreeMap<String, String>) -> String {
    let own: String = others.iter().map(|(code, message)| format!("| `{code}` | {message} |\n")).collect();
    let row = |(code, Verdict { meaning, remedy })| format!("| `{code}` | {meaning} | {remedy} |\n");
    let verdicts: String = verdicts(table).into_iter().map(row).collect();
    format!(
        "{ERRORS_HEAD}\n## Client, storage, network and provider errors\n\n| Code | Cause and fix |\n|---|---|\n{own}\n\
         ## Verdicts on received data\n\n| Code | Cause | Remedy |\n|---|---|---|\n{verdicts}"
    )
}

/// A bound that is a plain number.
struct Limit<'a> {
    name: &'a str,
    value: &'a str,
    /// A `u64` is a `bigint`, as everywhere in the package.
    is_big: bool,
    said: String,
}

fn limits(source: &str) -> Vec<Limit<'_>> {
    let mut found = Vec::new();
    let mut said = Vec::new();
    for line in source.lines() {
        if let Some(words) = line.strip_prefix("///") {
            said.push(words.trim());
            continue;
        }
        let constant = line.strip_prefix("pub const ").and_then(|rest| rest.split_once(": "));
        if let Some((name, (kind, value))) = constant.and_then(|(name, rest)| Some((name, rest.split_once(" = ")?))) {
            let value = value.trim_end_matches(';');
            if value.bytes().all(|byte| byte.is_ascii_digit() || byte == b'_') {
                found.push(Limit { name, value, is_big: matches!(kind, "u64" | "u128"), said: said.join(" ") });
            }
        }
        said.clear();
    }
    found
}

fn limits_source(limits: &[Limit<'_>]) -> String {
    let lines = limits.iter().map(|Limit { name, value, is_big, said }| {
        format!("\n/** {said} */\nexport const {name} = {value}{};\n", if *is_big { "n" } else { "" })
    });
    format!("// Written by `cargo xtask codegen` from {BOUNDS}. Do not edit.\n{}", lines.collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::{verdicts, Verdict};

    #[test]
    fn a_row_gives_its_code_and_its_remedy() {
        let table = "| code | section | meaning | remedy |\n|---|---|---|---|\n| `decode/x` | 14 | a, b | halt |\n| `decode` | x |";
        let expected = ("decode/x", Verdict { meaning: "a, b", remedy: "halt" });
        assert_eq!(verdicts(table).into_iter().collect::<Vec<_>>(), [expected]);
    }
}
