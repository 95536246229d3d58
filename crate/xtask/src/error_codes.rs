//! Finds every error code of the client in its sources, with the message that follows it there.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{ensure, Context, Result};

/// Where codes are that are no verdict on a peer.
const SOURCES: [&str; 12] = [
    "crate/bps/src",
    "crate/session/src",
    "crate/position/src",
    "crate/client/src",
    "crate/topics/src",
    "crate/web/src",
    "crate/wasm/client/src",
    "crate/wasm/feeds/src",
    "crate/wasm/js/src",
    "crate/wasm/streaming/src",
    "pkg/src",
    "crate/remuda/src",
];
/// The planes that those codes are of.
const PLANES: [&str; 20] = [
    "actor",
    "admin",
    "backend",
    "client",
    "close",
    "command",
    "delivery",
    "encryption",
    "group",
    "misuse",
    "outbox",
    "processor",
    "provider",
    "publish",
    "receipt",
    "send",
    "session",
    "store",
    "sync",
    "transport",
];

/// Descriptions of the codes whose message is composed at run time, or is not beside the code.
const DESCRIPTIONS: &str = include_str!("errors.tsv");
/// How many lines after its code a message may start.
const REACH: usize = 8;

/// The message of each code. A code without one is an error, so the manual cannot fall behind.
pub fn find(root: &Path) -> Result<BTreeMap<String, String>> {
    let mut found = BTreeMap::new();
    for folder in SOURCES {
        collect(&root.join(folder), &mut found)?;
    }
    for (code, description) in DESCRIPTIONS.lines().filter_map(|line| line.split_once('\t')) {
        *found.get_mut(code).with_context(|| format!("errors.tsv names {code}, which no source has"))? =
            description.into();
    }
    let missing: Vec<_> = found.iter().filter(|(_, message)| message.is_empty()).map(|(code, _)| code).collect();
    ensure!(
        missing.is_empty(),
        "{missing:?} have no message: put a sentence after each code, or in crate/xtask/src/errors.tsv"
    );
    Ok(found)
}

fn collect(folder: &Path, found: &mut BTreeMap<String, String>) -> Result<()> {
    let entries = fs::read_dir(folder).with_context(|| folder.display().to_string())?;
    let mut paths = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    paths.sort();
    for path in paths {
        if path.is_dir() {
            collect(&path, found)?;
        } else if !path.ends_with("codes.ts") {
            scan(&fs::read_to_string(&path).with_context(|| path.display().to_string())?, found);
        }
    }
    Ok(())
}

/// A code is a string literal, or a row `Variant = "reason", …` of an `enum NAME in "plane"`. The first message of a code counts.
fn scan(source: &str, found: &mut BTreeMap<String, String>) {
    let source = source.replace("\\\"", "'");
    let (mut plane, mut last) = (None, None);
    for (number, line) in source.lines().enumerate() {
        if line.contains(" enum ") || line.trim() == "}" {
            plane = line.split('"').nth(1).filter(|_| line.contains(" in \""));
            continue;
        }
        let parts: Vec<_> = line.split('"').collect();
        for (before, literal) in parts.chunks_exact(2).map(|pair| (pair[0], pair[1])) {
            let code =
                plane.filter(|_| before.ends_with(" = ")).map_or(literal.into(), |plane| format!("{plane}/{literal}"));
            if is_code(&code) {
                found.entry(code.clone()).or_default();
                // A comparison, or a call that looks the message up.
                let is_use = ["== ", "!= ", "client(", "Error("].iter().any(|end| before.ends_with(end));
                last = (!is_use).then_some((code, number));
            } else if let Some((code, _)) = last.take_if(|(_, at)| number <= *at + REACH && is_sentence(literal)) {
                found.get_mut(&code).into_iter().filter(|it| it.is_empty()).for_each(|it| it.push_str(literal));
            }
        }
    }
}

fn is_sentence(literal: &str) -> bool {
    literal.ends_with('.') && literal.contains(' ') && !literal.contains('{')
}

fn is_code(literal: &str) -> bool {
    literal.split_once('/').is_some_and(|(plane, reason)| {
        let is_reason = reason.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-');
        let is_prefix = reason.is_empty() || reason.ends_with('-');
        PLANES.contains(&plane) && is_reason && !is_prefix
    })
}

#[cfg(test)]
mod tests {
    use super::{is_code, scan, BTreeMap};

    #[test]
    fn the_codes_of_an_enum_are_its_plane_and_their_reasons() {
        let source = "verdicts! {\n    pub enum Refused in \"receipt\" {\n        TopicFull = \"topic-full\", \"STR-063\", \"a = \\\"b\\\".\", Retry;\n    }\n}\nconst A: &str = \"no-code\";";
        let mut found = BTreeMap::new();
        scan(source, &mut found);
        assert_eq!(Vec::from_iter(found), [("receipt/topic-full".into(), "a = 'b'.".into())]);
    }

    #[test]
    fn a_path_is_no_code() {
        assert!(is_code("store/newer-version") && is_code("client/no-ed25519"));
        assert!(!is_code("client/") && !is_code("./store/x") && !is_code("client/…") && !is_code("generated/client"));
    }
}
