//! Minifies the names of a module's imports and internal exports, in the module and in its glue. Most have a hash,
//! which gzip cannot compress. wasm-opt minifies imports only from `env`, or together with all exports.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;

use anyhow::{ensure, Context, Result};

use crate::stamp;

const HEADER_BYTES: usize = 8;
const IMPORT_SECTION: u8 = 2;
const EXPORT_SECTION: u8 = 7;
/// The starts of the exports that only the glue calls.
const INTERNAL_EXPORTS: [&str; 3] = ["wasm_bindgen__convert__closures_", "__wbindgen_", "__externref_"];

/// The new name of each old one.
type Names = BTreeMap<String, String>;

/// Rewrites both files in place.
pub fn minify(wasm: &Path, script: &Path) -> Result<()> {
    let text = String::from_utf8(stamp::read(script)?)?;
    let names = new_names(&text);
    let module = rename_in_module(&stamp::read(wasm)?, &names)?;
    fs::write(wasm, module).with_context(|| format!("cannot write {}", wasm.display()))?;
    // The name of one closure can start another's, so the longer one goes first.
    stamp::write(script, &names.iter().rfold(text, |text, (old, new)| text.replace(old, new)))
}

/// Every 64th new name has a hash of all old ones, so a module still refuses the glue of a build with other imports.
fn new_names(script: &str) -> Names {
    let is_renamed = |word: &&str| {
        let hash = word.rsplit('_').next().unwrap_or_default();
        let is_import = word.starts_with("__wb") && hash.len() == 16 && hash.bytes().all(|it| it.is_ascii_hexdigit());
        is_import || INTERNAL_EXPORTS.iter().any(|start| word.starts_with(start))
    };
    let old: BTreeSet<_> =
        script.split(|it: char| !it.is_ascii_alphanumeric() && it != '_').filter(is_renamed).collect();
    let mut hasher = DefaultHasher::new();
    old.hash(&mut hasher);
    let build = hasher.finish() >> 32;
    let new =
        |index: usize| if index.is_multiple_of(64) { format!("_{build:08x}{index:x}") } else { format!("_{index:x}") };
    old.into_iter().enumerate().map(|(index, old)| (old.to_owned(), new(index))).collect()
}

fn rename_in_module(module: &[u8], names: &Names) -> Result<Vec<u8>> {
    let (header, mut rest) = module.split_at_checked(HEADER_BYTES).context("the module has no header")?;
    let mut out = header.to_vec();
    while let Some((&id, after)) = rest.split_first() {
        let (body, after) = read_sized(after).context("a section of the module is cut off")?;
        let mut body = body.to_vec();
        for (old, new) in names.iter().filter(|_| [IMPORT_SECTION, EXPORT_SECTION].contains(&id)) {
            let old = sized(old.as_bytes());
            // wasm-opt may have removed the import.
            if let Some(at) = body.windows(old.len()).position(|window| window == old) {
                body.splice(at..at + old.len(), sized(new.as_bytes()));
                ensure!(!body.windows(old.len()).any(|window| window == old), "the module imports one name twice");
            }
        }
        out.push(id);
        out.extend(sized(&body));
        rest = after;
    }
    Ok(out)
}

/// Splits off bytes that follow their LEB128 length.
fn read_sized(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_at(bytes.iter().position(|byte| byte & 0x80 == 0)? + 1);
    rest.split_at_checked(length.iter().rfold(0, |sum, byte| sum << 7 | usize::from(byte & 0x7f)))
}

fn sized(bytes: &[u8]) -> Vec<u8> {
    let (mut out, mut length) = (Vec::new(), bytes.len());
    while length >= 0x80 {
        out.push(length.to_le_bytes()[0] | 0x80);
        length >>= 7;
    }
    out.push(length.to_le_bytes()[0]);
    [&out, bytes].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_data_section_does_not_change_and_builds_get_different_names() {
        let old = "__wbg_get_556f1c9a5c587e8c";
        let names = new_names(&format!("__wbg_ptr; {old}: 1"));
        let module = |import: &str| {
            let imports = sized(&[vec![0; 110], sized(import.as_bytes())].concat());
            [&b"\0asm\x01\0\0\0"[..], &[IMPORT_SECTION], &imports, &[11], &sized(&sized(old.as_bytes()))].concat()
        };
        assert_eq!(names.len(), 1);
        assert_eq!(rename_in_module(&module(old), &names).expect("a module"), module(&names[old]));
        assert_ne!(new_names(&format!("{old} __wbg_set_556f1c9a5c587e8c"))[old], names[old]);
    }
}
