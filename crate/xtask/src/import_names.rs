//! Minifies the names of a module's imports and internal exports, in the module and in its glue. Most have a hash,
//! which gzip cannot compress. wasm-opt minifies imports only from `env`, or together with all exports.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;

use anyhow::{Context, Result};
use wasm_encoder::{EntityType, ExportSection, ImportSection, Module, RawSection};
use wasmparser::{Parser, Payload};

use crate::stamp;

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
    let rename = |old| names.get::<str>(old).map_or(old, String::as_str);
    let mut out = Module::new();
    for payload in Parser::new(0).parse_all(module) {
        match payload? {
            Payload::ImportSection(imports) => {
                let mut section = ImportSection::new();
                for import in imports.into_imports() {
                    let import = import?;
                    section.import(import.module, rename(import.name), EntityType::try_from(import.ty)?);
                }
                out.section(&section);
            }
            Payload::ExportSection(exports) => {
                let mut section = ExportSection::new();
                for export in exports {
                    let export = export?;
                    section.export(rename(export.name), export.kind.into(), export.index);
                }
                out.section(&section);
            }
            other => {
                if let Some((id, range)) = other.as_section() {
                    out.section(&RawSection { id, data: module.get(range).context("a section is cut off")? });
                }
            }
        }
    }
    Ok(out.finish())
}

#[cfg(test)]
mod tests {
    use wasm_encoder::{CodeSection, DataSection, ExportKind, FunctionSection};

    use super::*;

    #[test]
    fn the_data_section_does_not_change_and_builds_get_different_names() {
        let old = "__wbg_get_556f1c9a5c587e8c";
        let names = new_names(&format!("__wbg_ptr; {old}: 1"));
        let module = |name: &str| {
            let mut module = Module::new();
            module.section(ImportSection::new().import("glue", name, EntityType::Function(0)));
            module.section(FunctionSection::new().function(0));
            module.section(ExportSection::new().export(name, ExportKind::Func, 0));
            module.section(CodeSection::new().raw(&[0, 0x0b]));
            module.section(DataSection::new().passive(old.bytes()));
            module.finish()
        };
        assert_eq!(names.len(), 1);
        assert_eq!(rename_in_module(&module(old), &names).expect("a module"), module(&names[old]));
        assert_ne!(new_names(&format!("{old} __wbg_set_556f1c9a5c587e8c"))[old], names[old]);
    }
}
