//! The part of the `wasm-bindgen` command that xtask uses, without the dependencies of the test runner.

use anyhow::{bail, Context, Result};
use wasm_bindgen_cli_support::Bindgen;

fn main() -> Result<()> {
    let mut bindgen = Bindgen::new();
    bindgen.typescript(true).omit_default_module_path(false);
    let mut out_dir = None;
    let mut arguments = std::env::args().skip(1);
    while let Some(argument) = arguments.next() {
        let mut value = || arguments.next().with_context(|| format!("{argument} needs a value"));
        match argument.as_str() {
            "--target" => match value()?.as_str() {
                "web" => bindgen.web(true)?,
                "nodejs" => bindgen.nodejs(true)?,
                other => bail!("unsupported target {other}: use web or nodejs"),
            },
            "--omit-default-module-path" => bindgen.omit_default_module_path(true),
            "--out-name" => bindgen.out_name(&value()?),
            "--out-dir" => {
                out_dir = Some(value()?);
                continue;
            }
            flag if flag.starts_with('-') => bail!("unsupported flag {flag}"),
            input => bindgen.input_path(input),
        };
    }
    bindgen.generate(out_dir.context("--out-dir is required")?)
}
