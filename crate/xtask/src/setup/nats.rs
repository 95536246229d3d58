//! The NATS server, the peer of the benchmark of appends.

use std::path::PathBuf;

use anyhow::{Context, Result};

use super::browser::{apt_install, locate};
use super::Step;

pub(super) struct Nats;

impl Step for Nats {
    type Tool = PathBuf;
    const NAME: &'static str = "nats-server";
    const WORK: &'static str = "apt-get install nats-server (about 10 seconds)";

    fn find(&self) -> Result<Option<PathBuf>> {
        locate("NATS_SERVER", &["nats-server", "/usr/sbin/nats-server"])
    }

    fn make(&self) -> Result<PathBuf> {
        let advice = "install nats-server, and put it on PATH or set NATS_SERVER to its path";
        apt_install(&["nats-server"]).context(advice)?;
        self.find()?.context(advice)
    }
}
