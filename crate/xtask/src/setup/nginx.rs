//! nginx, which the `--full` tests put in front of the provider.

use std::path::PathBuf;

use anyhow::{Context, Result};

use super::browser::{apt_install, locate};
use super::Step;

pub(super) struct Nginx;

impl Step for Nginx {
    type Tool = PathBuf;
    const NAME: &'static str = "nginx";
    const WORK: &'static str = "apt-get install nginx openssl (about 10 seconds)";

    fn find(&self) -> Result<Option<PathBuf>> {
        locate("NGINX", &["nginx", "/usr/sbin/nginx"])
    }

    fn make(&self) -> Result<PathBuf> {
        let advice = "install nginx, and put it on PATH or set NGINX to its path";
        apt_install(&["nginx", "openssl"]).context(advice)?;
        self.find()?.context(advice)
    }
}
