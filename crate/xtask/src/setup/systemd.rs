//! `systemd-analyze`, which checks the provider's unit file.

use anyhow::Result;

use super::browser::{apt_install, on_path};
use super::Step;

pub(super) struct SystemdAnalyze;

impl Step for SystemdAnalyze {
    type Tool = ();
    const NAME: &'static str = "systemd-analyze";
    const WORK: &'static str = "apt-get install systemd (about 10 seconds)";

    fn find(&self) -> Result<Option<()>> {
        Ok(on_path("systemd-analyze").map(drop))
    }

    fn make(&self) -> Result<()> {
        apt_install(&["systemd"])
    }
}
