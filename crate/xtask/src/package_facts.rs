//! What the npm package states and others decide: the codes of `spec/VERDICTS.md` and of the client's sources, and the
//! bounds of `wire`. Written into its sources and checked in.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::fs;
use std::path::Path;

use anyhow::{bail, ensure, Context, Result};

use crate::stamp;
use crate::workspace::Workspace;

const VERDICTS: &str = "spec/VERDICTS.md";
const BOUNDS: &str = "crate/wire/src/bound.rs";
const CODES_OUT: &str = "pkg/src/common/codes.ts";
const LIMITS_OUT: &str = "pkg/src/cbqs/limits.ts";
const ERRORS_PAGE: &str = "pkg/docs/errors.md";
const LIMITS_PAGE: &str = "pkg/docs/limits.md";

const ERRORS_HEAD: &str = include_str!("errors-head.md");
const LIMITS_HEAD: &str = "# Limits\n\nOf the protocol, immutable: what a decoder refuses before it allocates. `limits` of `remuda` has each by its \
                           name.\n\n| name | value | what it bounds |\n|---|---|---|\n";

/// Where codes are that are no verdict on a peer.
const SOURCES: [&str; 10] = [
    "crate/remuda/src",
    "crate/session/src",
    "crate/position/src",
    "crate/client/src",
    "crate/web/src",
    "crate/wasm/client/src",
    "crate/wasm/feeds/src",
    "crate/wasm/js/src",
    "crate/wasm/streaming/src",
    "pkg/src",
];
/// The planes that those codes are of.
const PLANES: [&str; 17] = [
    "admin",
    "backend",
    "client",
    "command",
    "delivery",
    "encryption",
    "group",
    "misuse",
    "outbox",
    "processor",
    "provider",
    "receipt",
    "send",
    "session",
    "store",
    "sync",
    "transport",
];

/// Writes sources and pages, or only says whether they are up to date.
pub fn run(workspace: &Workspace, check: bool) -> Result<()> {
    let table = read(&workspace.root, VERDICTS)?;
    let bounds = read(&workspace.root, BOUNDS)?;
    let limits = limits(&bounds);
    let made = [
        (CODES_OUT, codes(&workspace.root, &table)?),
        (LIMITS_OUT, limits_source(&limits)),
        (ERRORS_PAGE, errors_page(&table)),
        (LIMITS_PAGE, limits_page(&limits)),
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

fn codes(root: &Path, table: &str) -> Result<String> {
    let verdicts = verdicts(table);
    let mut others = BTreeSet::new();
    for folder in SOURCES {
        collect(&root.join(folder), &mut others)?;
    }
    ensure!(!verdicts.is_empty() && !others.is_empty(), "no code was found");
    let mut text = format!(
        "// Written by `cargo xtask codegen` from {VERDICTS} and the sources of the client. Do not edit.\n\n\
         /** Every verdict on what a peer said, and its remedy. */\nexport interface Verdicts {{\n"
    );
    for (code, Verdict { remedy, .. }) in verdicts {
        writeln!(text, "  {code:?}: {remedy:?};")?;
    }
    text.push_str("}\n\n/** What this side, its store, its connection or the provider can fail with. */\nexport type FailureCode =\n");
    let lines: Vec<_> = others.iter().map(|code| format!("  | {code:?}")).collect();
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

fn errors_page(table: &str) -> String {
    let rows = verdicts(table).into_iter();
    let rows = rows.map(|(code, Verdict { meaning, remedy })| format!("| `{code}` | {meaning} | {remedy} |\n"));
    format!("{ERRORS_HEAD}{}", rows.collect::<String>())
}

/// The codes in the string literals of a folder's files.
fn collect(folder: &Path, found: &mut BTreeSet<String>) -> Result<()> {
    for entry in fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let path = entry?.path();
        if path.is_dir() {
            collect(&path, found)?;
        } else if !path.ends_with("codes.ts") {
            let text = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
            found.extend(text.split('"').filter(|literal| is_code(literal)).map(str::to_owned));
            found.extend(verdict_codes(&text).filter(|code| is_code(code)));
        }
    }
    Ok(())
}

fn is_code(literal: &str) -> bool {
    literal.split_once('/').is_some_and(|(plane, reason)| {
        let is_reason = reason.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-');
        PLANES.contains(&plane) && !reason.is_empty() && is_reason
    })
}

/// The codes of every `verdicts!` of a source: `enum NAME in "plane" {`, then a line `Variant = "reason", …` for each.
fn verdict_codes(source: &str) -> impl Iterator<Item = String> + '_ {
    let mut plane = None;
    source.lines().filter_map(move |line| {
        let quoted = line.split('"').nth(1);
        if line.contains(" enum ") {
            plane = quoted.filter(|_| line.contains(" in \""));
        } else if line.trim() == "}" {
            plane = None;
        }
        let (_, reason) = line.split_once(" = \"").filter(|_| !line.contains(" enum "))?;
        Some(format!("{}/{}", plane?, reason.split('"').next()?))
    })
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

fn limits_page(limits: &[Limit<'_>]) -> String {
    let rows = limits
        .iter()
        .map(|Limit { name, value, said, .. }| format!("| `{name}` | {} | {said} |\n", value.replace('_', ",")));
    format!("{LIMITS_HEAD}{}", rows.collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::{is_code, verdict_codes, verdicts, Verdict};

    #[test]
    fn a_row_gives_its_code_and_its_remedy() {
        let table = "| code | section | meaning | remedy |\n|---|---|---|---|\n| `decode/x` | 14 | a, b | halt |\n| `decode` | x |";
        let expected = ("decode/x", Verdict { meaning: "a, b", remedy: "halt" });
        assert_eq!(verdicts(table).into_iter().collect::<Vec<_>>(), [expected]);
    }

    #[test]
    fn the_codes_of_an_enum_are_its_plane_and_their_reasons() {
        let source = "verdicts! {\n    pub enum Refused in \"receipt\" {\n        TopicFull = \"topic-full\", \"STR-063\", \"a = \\\"b\\\"\", Retry;\n    }\n}\nconst A: &str = \"no-code\";";
        assert_eq!(verdict_codes(source).collect::<Vec<_>>(), ["receipt/topic-full"]);
    }

    #[test]
    fn a_path_is_no_code() {
        assert!(is_code("store/newer-version") && is_code("client/no-ed25519"));
        assert!(!is_code("client/") && !is_code("./store/x") && !is_code("client/…") && !is_code("generated/client"));
    }
}
