//! The names of files on disk. `pkg/src/node/file-names.ts` has the same rule for the package.
//!
//! Vite's development server serves every file of a project, except those named `.env.*` and those below a folder
//! named `.git`. Tools that copy a project leave out such a folder. A new file in the project's private folder
//! therefore gets the prefix `.env.`. An existing file keeps its name, wherever its folder is moved.

use std::ffi::OsString;
use std::io::{Error, Result};
use std::path::{absolute, Path, PathBuf};

const PRIVATE_FOLDER: &str = ".remuda-private";
const UNSERVED_PREFIX: &str = ".env.";

/// The path of the file if it exists, and otherwise the path that it will get. `plain` has no prefix.
///
/// # Errors
/// The file exists under both names, or the working directory cannot be read.
pub fn stored_file(plain: &Path) -> Result<PathBuf> {
    let mut name = OsString::from(UNSERVED_PREFIX);
    name.extend(plain.file_name());
    let prefixed = plain.with_file_name(name);
    match (plain.exists(), prefixed.exists()) {
        (true, true) => {
            let (plain, prefixed) = (plain.display(), prefixed.display());
            Err(Error::other(format!("Both {plain} and {prefixed} exist. Move the outdated one out of that folder")))
        }
        (false, has_prefix) if has_prefix || needs_prefix(plain)? => Ok(prefixed),
        _ => Ok(plain.to_owned()),
    }
}

/// Release 0.8.0 kept its files below `.git`, and backup jobs know their names.
fn needs_prefix(path: &Path) -> Result<bool> {
    let path = absolute(path)?;
    let nearest = path.iter().rfind(|folder| *folder == PRIVATE_FOLDER || *folder == ".git");
    Ok(nearest.is_some_and(|folder| folder == PRIVATE_FOLDER))
}
