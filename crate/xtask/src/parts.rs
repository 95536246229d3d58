//! The parts of `cargo xtask test --full`. Together they run every test, and each is meant to take at most 30 minutes.

use clap::ValueEnum;

use crate::suites::Suite;

/// The starts of the end-to-end files' names, for each part that selects files.
const DOCUMENTS: &str = "files|presence|snapshots|wiki|y-websocket|yjs";
const SOURCES: &str = "bps|feed|grpc|mls|paid-feed|source|streaming|topics|watchtower";
const HOSTING: &str =
    "cluster|dev\\.|hosting|kills|monitor|operations|owner|platform|recovery|release|restart|restore|rollback";

/// One part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Part {
    /// The demo, the checks, the unit tests, the vectors and fuzzing.
    Units,
    /// 10,000 simulated schedules.
    Simulate,
    /// Every install method and bundler, with the release tarballs.
    Pack,
    /// The Rust tests in Chromium, Firefox and WebKit.
    Engines,
    /// End to end: documents, files, presence and the wiki.
    Documents,
    /// End to end: topics, MLS, Watchtower and BPS.
    Sources,
    /// End to end: the provider, the owner, clusters, kills and release fixtures.
    Hosting,
    /// End to end: the files that no other part selects.
    Streams,
    /// The simulated world, with all its seeds.
    Histories,
    /// The faults that generated histories must catch.
    Planted,
    /// The guides, examples and starter of the last release, against today's packages.
    Compatibility,
}

impl Part {
    /// The suites that the part runs.
    pub fn suites(self) -> &'static [Suite] {
        match self {
            Self::Units => &[Suite::Demo, Suite::Rust, Suite::Vectors, Suite::Fuzz, Suite::Check, Suite::Npm],
            Self::Simulate => &[Suite::Simulate],
            Self::Pack => &[Suite::Pack],
            Self::Engines => &[Suite::Browser],
            Self::Histories => &[Suite::World],
            Self::Planted => &[Suite::Planted],
            Self::Compatibility => &[Suite::Compatibility],
            Self::Documents | Self::Sources | Self::Hosting | Self::Streams => &[Suite::E2e],
        }
    }

    /// The arguments for the suites' runner. Playwright reads a file filter as a regular expression.
    pub fn filters(self) -> Vec<String> {
        let files = |names: &str| format!("e2e/tests/({names})");
        match self {
            Self::Units
            | Self::Simulate
            | Self::Pack
            | Self::Engines
            | Self::Histories
            | Self::Planted
            | Self::Compatibility => Vec::new(),
            Self::Documents => vec![files(DOCUMENTS)],
            Self::Sources => vec![files(SOURCES)],
            Self::Hosting => vec![files(HOSTING)],
            Self::Streams => vec![files(&format!("?!{DOCUMENTS}|{SOURCES}|{HOSTING}"))],
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::ValueEnum;

    use super::{Part, Suite};

    #[test]
    fn every_suite_is_in_a_part() {
        for suite in Suite::value_variants() {
            assert!(Part::value_variants().iter().any(|part| part.suites().contains(suite)), "{suite:?}");
        }
    }
}
