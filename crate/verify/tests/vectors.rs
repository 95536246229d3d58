//! The conformance vectors as a test of this crate, so that `cargo xtask mutants` can run them.

use remuda_testkit::vector::{run_file, Verdict};

/// The families that this crate judges, the quickest first.
const FAMILIES: [&str; 15] = [
    "evidence",
    "retention",
    "transition",
    "endpoint",
    "signature",
    "snapshot",
    "append",
    "audit",
    "grant",
    "session",
    "group",
    "keys",
    "tree",
    "fast-full",
    "fast-scoped",
];

#[test]
#[ignore = "the vectors suite runs them"]
fn every_vector_gets_its_verdict() {
    for family in FAMILIES {
        let text = crate::support::family(family);
        run_file(&text, &mut |report| assert!(report.verdict != Verdict::Fail, "{}", report.name)).expect("vectors");
    }
}
