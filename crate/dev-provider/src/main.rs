//! `remuda-dev-provider serve --data DIR`.

use clap::{Args, Parser, Subcommand};
use remuda_dev_provider::server::{self, BesideSettings};
use remuda_dev_provider::settings::Settings;
use remuda_provider::host::{self, HostSettings};
use remuda_provider::server::{run, LogFormat};

/// A provider of CBQS streams.
#[derive(Debug, Parser)]
#[command(version, about, propagate_version = true)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Args)]
struct Serve {
    #[command(flatten)]
    settings: Settings,
    #[command(flatten)]
    beside: BesideSettings,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Demo mode: serve one stream and give anyone access to it. Never for production.
    Serve(Box<Serve>),
    /// The same as `remuda-provider`. Set REMUDA_OPERATOR_TOKEN to the token that may create and change them.
    Host(Box<HostSettings>),
}

fn main() -> std::process::ExitCode {
    match Arguments::parse().command {
        Command::Serve(serve) => run(LogFormat::Text, server::serve(serve.settings, serve.beside)),
        Command::Host(settings) => host::run("remuda-dev-provider", *settings),
    }
}
