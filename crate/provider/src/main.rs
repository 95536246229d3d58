//! `remuda-provider --data DIR`, or `remuda-provider --database URL`.

use std::process::ExitCode;

use clap::Parser;
use remuda_provider::host::{self, HostSettings};

/// Serves a team's CBQS streams. Set REMUDA_OPERATOR_TOKEN to the token that may create and change them.
#[derive(Debug, Parser)]
#[command(version)]
struct Arguments {
    #[command(flatten)]
    settings: HostSettings,
}

fn main() -> ExitCode {
    // `remuda-dev-provider host` takes the same flags, so its command line works here too.
    let arguments = std::env::args_os().enumerate().filter(|(index, argument)| *index != 1 || argument != "host");
    let Arguments { settings } = Arguments::parse_from(arguments.map(|(_, argument)| argument));
    host::run("remuda-provider", settings)
}
