//! The environment variables of the flags, and the operator's tokens.

use std::path::Path;

use anyhow::{ensure, Context, Result};
use clap::builder::BoolishValueParser;
use clap::{Arg, ArgAction};

const TOKEN: &str = "REMUDA_OPERATOR_TOKEN";
const NEXT_TOKEN: &str = "REMUDA_OPERATOR_TOKEN_NEXT";
const MIN_TOKEN_BYTES: usize = 32;

/// Gives `--some-flag` the variable `REMUDA_PROVIDER_SOME_FLAG`, unless it has one. An empty variable counts as unset.
pub(super) fn with_variable(flag: Arg) -> Arg {
    let Some(long) = flag.get_long() else { return flag };
    let derived = || format!("REMUDA_PROVIDER_{}", long.to_uppercase().replace('-', "_")).into();
    let variable = flag.get_env().map_or_else(derived, ToOwned::to_owned);
    if std::env::var_os(&variable).is_some_and(|value| value.is_empty()) {
        return flag.env(None);
    }
    let is_switch = matches!(flag.get_action(), ArgAction::SetTrue);
    // The database's URL can hold a password.
    let flag = flag.env(variable).hide_env_values(true);
    if is_switch {
        flag.value_parser(BoolishValueParser::new())
    } else {
        flag
    }
}

/// The tokens on the lines of `file`, or else of the environment.
pub(super) fn operator_tokens(file: Option<&Path>) -> Result<Vec<String>> {
    let variable = |name| std::env::var(name).unwrap_or_default();
    let mut tokens = match file {
        Some(file) => {
            ensure!(variable(TOKEN).is_empty(), "Pass --operator-token-file or set {TOKEN}, not both.");
            let text = std::fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))?;
            let lines = text.trim_start_matches('\u{feff}').trim().split('\n');
            lines.map(|line| checked(line, &format!("each line of {}", file.display()))).collect::<Result<_>>()?
        }
        None => vec![checked(&variable(TOKEN), TOKEN)?],
    };
    if !variable(NEXT_TOKEN).is_empty() {
        tokens.push(checked(&variable(NEXT_TOKEN), NEXT_TOKEN)?);
    }
    Ok(tokens)
}

fn checked(token: &str, source: &str) -> Result<String> {
    let token = token.trim();
    ensure!(
        token.len() >= MIN_TOKEN_BYTES && token.bytes().all(|byte| byte.is_ascii_graphic()),
        "Set {source} to at least {MIN_TOKEN_BYTES} random ASCII characters, such as the output of `openssl rand -hex 32`."
    );
    Ok(token.to_owned())
}
