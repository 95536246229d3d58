//! The provider's secret key, for nodes on PostgreSQL. It is never stored in the database.

use std::fs::OpenOptions;
use std::io::Write;
use std::path::Path;

use anyhow::{bail, Context, Result};
use remuda_wire::Bytes32;

use crate::http::bytes32;

const VARIABLE: &str = "REMUDA_PROVIDER_SECRET_KEY";
const ADVICE: &str = "a key is 64 hexadecimal digits, such as the output of `openssl rand -hex 32`";

/// The key of `--key-file`, or else of the environment. `None` if the file does not exist, or neither is given.
pub(super) fn read(file: Option<&Path>) -> Result<Option<Bytes32>> {
    let (source, bytes) = match (file, std::env::var_os(VARIABLE).filter(|text| !text.is_empty())) {
        (Some(_), Some(_)) => bail!("Pass --key-file or set {VARIABLE}, not both."),
        (Some(file), None) if file.try_exists()? => (
            file.display().to_string(),
            std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?,
        ),
        (None, Some(text)) => (VARIABLE.to_owned(), text.into_encoded_bytes()),
        (_, None) => return Ok(None),
    };
    // Editors and shells add line ends, a byte order mark, or the zero bytes of UTF-16.
    let text: String = bytes.into_iter().filter(u8::is_ascii_graphic).map(char::from).collect();
    bytes32(&text).map(Some).map_err(|_| anyhow::anyhow!("{source} holds no key: {ADVICE}."))
}

/// As [`read`], but the key must exist.
pub(super) fn require(file: Option<&Path>) -> Result<Bytes32> {
    read(file)?.with_context(|| match file {
        Some(file) => format!("{} does not exist. Create it: {ADVICE}.", file.display()),
        None => format!("With --database, pass --key-file or set {VARIABLE}: {ADVICE}."),
    })
}

/// Creates a file that only its owner may read. It appears whole or not at all.
pub(super) fn write(file: &Path, key: &Bytes32) -> Result<()> {
    let (draft, mut options) = (file.with_added_extension("new"), OpenOptions::new());
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let mut store = || {
        let mut written = options.write(true).create(true).truncate(true).open(&draft)?;
        writeln!(written, "{key}")?;
        written.sync_all()?;
        std::fs::rename(&draft, file)
    };
    store().with_context(|| format!("cannot write the key to {}", file.display()))
}
