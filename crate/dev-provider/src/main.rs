//! `remuda-dev-provider serve --data DIR`.

use clap::{Args, Parser, Subcommand};
use remuda_dev_provider::host::{self, HostSettings};
use remuda_dev_provider::server::{self, BesideSettings};
use remuda_dev_provider::settings::Settings;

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
    /// Serve a team's streams. Set REMUDA_OPERATOR_TOKEN to the token that may create and change them.
    Host(HostSettings),
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    tracing_subscriber::fmt()
        .with_env_filter(tracing_subscriber::EnvFilter::try_from_default_env().unwrap_or_else(|_| "info".into()))
        .with_writer(std::io::stderr)
        .init();
    match Arguments::parse().command {
        Command::Serve(serve) => server::serve(serve.settings, serve.beside).await,
        Command::Host(settings) => host::serve(settings).await,
    }
}
