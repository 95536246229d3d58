//! The native part of `better-sqlite3`, for the tests of storage folders in Node.js.

use std::path::Path;

use anyhow::{Context, Result};

use super::{NodeTools, Step};
use crate::process;

pub(super) struct Sqlite<'a> {
    pub root: &'a Path,
    pub node: NodeTools,
}

impl Step for Sqlite<'_> {
    type Tool = ();
    const NAME: &'static str = "better-sqlite3";
    const WORK: &'static str = "downloading its binary, or else compiling it (about a minute)";

    fn find(&self) -> Result<Option<()>> {
        Ok(self.root.join("node_modules/better-sqlite3/build/Release/better_sqlite3.node").is_file().then_some(()))
    }

    fn make(&self) -> Result<()> {
        let mut npm = self.node.npm();
        // Tests do not need it optimised.
        process::run(npm.args(["rebuild", "better-sqlite3"]).envs([("CFLAGS", "-O0"), ("CXXFLAGS", "-O0")]))?;
        self.find()?.context("npm did not run the install script of better-sqlite3; allow it in npm's configuration")
    }
}
