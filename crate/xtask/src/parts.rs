//! The parts of `cargo xtask test --full`. Together they run every test, and each is meant to take at most 30 minutes.

use clap::ValueEnum;

use crate::suites::Suite;

/// The starts of the end-to-end files' names, for each part that selects files.
const DOCUMENTS: &str = "files|presence|snapshots|wiki|y-websocket|yjs";
const SOURCES: &str = "bps|feed|grpc|mls|paid-feed|source|streaming|topics|watchtower";
const HOSTING: &str =
    "cluster|dev\\.|hosting|kills|monitor|operations|owner|platform|recovery|release|restart|rollback";
const LIES: &str = "generated-lies";
const SOAK: &str = "soak";
const LIFECYCLE: &str = "lifecycle";

/// One part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Part {
    /// The checks, the unit tests, the vectors and fuzzing.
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
    /// Every generated lie of the provider.
    Lies,
    /// 200 soak seeds.
    Soak,
    /// The first quarter of the lifecycle seeds.
    #[value(name = "lifecycle-1")]
    Lifecycle1,
    /// The second quarter of the lifecycle seeds.
    #[value(name = "lifecycle-2")]
    Lifecycle2,
    /// The third quarter of the lifecycle seeds.
    #[value(name = "lifecycle-3")]
    Lifecycle3,
    /// The last quarter of the lifecycle seeds.
    #[value(name = "lifecycle-4")]
    Lifecycle4,
}

impl Part {
    /// The suites that the part runs.
    pub fn suites(self) -> &'static [Suite] {
        match self {
            Self::Units => &[Suite::Rust, Suite::Vectors, Suite::Fuzz, Suite::Check, Suite::Npm],
            Self::Simulate => &[Suite::Simulate],
            Self::Pack => &[Suite::Pack],
            Self::Engines => &[Suite::Browser],
            _ => &[Suite::E2e],
        }
    }

    /// The arguments for the suites' runner. Playwright reads a file filter as a regular expression.
    pub fn filters(self) -> Vec<String> {
        let files = |names: &str| format!("e2e/tests/({names})");
        let lifecycle = |quarter: u8| vec![files(LIFECYCLE), format!("--shard={quarter}/4")];
        match self {
            Self::Units | Self::Simulate | Self::Pack | Self::Engines => Vec::new(),
            Self::Documents => vec![files(DOCUMENTS)],
            Self::Sources => vec![files(SOURCES)],
            Self::Hosting => vec![files(HOSTING)],
            Self::Streams => {
                vec![files(&format!("?!{}", [DOCUMENTS, SOURCES, HOSTING, LIES, SOAK, LIFECYCLE].join("|")))]
            }
            Self::Lies => vec![files(LIES)],
            Self::Soak => vec![files(SOAK)],
            Self::Lifecycle1 => lifecycle(1),
            Self::Lifecycle2 => lifecycle(2),
            Self::Lifecycle3 => lifecycle(3),
            Self::Lifecycle4 => lifecycle(4),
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
