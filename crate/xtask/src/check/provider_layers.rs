//! The provider's crates: libraries and words that a layer must not know, and modules that import each other in a loop.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use anyhow::{Context, Result};

use super::invariants::source_files;
use crate::workspace::Workspace;

const TEST_WORDS: [&str; 6] = ["Lie", "Liar", "Faults", "DevKeys", "stranger", "/demo"];
/// A crate, the libraries that it may not name, and whether it may contain [`TEST_WORDS`].
const LAYERS: [(&str, &[&str], bool); 5] = [
    ("remuda-store", &["axum", "hyper"], false),
    ("remuda-store-postgres", &["axum", "hyper"], false),
    ("remuda-broker", &["axum", "hyper", "redb", "tokio-postgres"], false),
    ("remuda-provider", &["redb", "tokio-postgres"], false),
    ("remuda-dev-provider", &[], true),
];

/// module -> the sibling modules that it imports
type Imports = BTreeMap<String, BTreeSet<String>>;

/// One line for each violation.
pub fn violations(workspace: &Workspace) -> Result<Vec<String>> {
    let mut found = Vec::new();
    for (name, libraries, is_for_tests) in LAYERS {
        let package = workspace.package(name).with_context(|| format!("the crate {name} is missing"))?;
        let named = package.dependencies.iter().filter(|it| libraries.contains(&it.name.as_str()));
        found.extend(named.map(|library| format!("{name} may not name {}", library.name)));
        let (source, mut files, mut imports) = (package.dir.join("src"), Vec::new(), Imports::new());
        source_files(&source, &mut files)?;
        for file in files {
            let text = fs::read_to_string(&file).with_context(|| file.display().to_string())?;
            let code: String = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
            let words = TEST_WORDS.iter().filter(|word| !is_for_tests && code.contains(**word));
            found.extend(words.map(|word| format!("{}: `{word}` belongs in remuda-dev-provider", file.display())));
            let module = identifier(&file.strip_prefix(&source)?.to_string_lossy());
            imports.entry(module.clone()).or_default().extend(imported(&code).filter(|other| *other != module));
        }
        let looping = in_loops(imports);
        found.extend(
            (!looping.is_empty()).then(|| format!("{name}: these modules import each other: {}", looping.join(", "))),
        );
    }
    Ok(found)
}

fn identifier(text: &str) -> String {
    text.trim_start().chars().take_while(|character| character.is_alphanumeric() || *character == '_').collect()
}

/// The first segment after each `crate::`.
fn imported(code: &str) -> impl Iterator<Item = String> + '_ {
    code.split("crate::").skip(1).flat_map(|path| match path.strip_prefix('{') {
        Some(list) => list.split(';').next().unwrap_or_default().split(',').map(identifier).collect(),
        None => vec![identifier(path)],
    })
}

/// Removes modules that import none of the rest, or that none of the rest imports. The remainder is in loops.
fn in_loops(mut imports: Imports) -> Vec<String> {
    loop {
        let rest = imports.clone();
        imports.retain(|module, used| {
            used.iter().any(|it| rest.contains_key(it)) && rest.values().any(|it| it.contains(module))
        });
        if imports.len() == rest.len() {
            return imports.into_keys().collect();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{imported, in_loops};

    #[test]
    fn only_the_modules_of_a_loop_are_named() {
        let sources =
            [("top", "use crate::a::A;"), ("a", "use crate::{b, leaf};"), ("b", "crate::a::call();"), ("leaf", "")];
        let imports = |sources: &[(&str, &str)]| {
            sources.iter().map(|(name, code)| ((*name).to_owned(), imported(code).collect())).collect()
        };
        assert_eq!(in_loops(imports(&sources)), ["a", "b"]);
        assert!(in_loops(imports(&sources[..2])).is_empty());
    }
}
