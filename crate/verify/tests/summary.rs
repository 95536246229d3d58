//! The vectors of `spec/SUMMARY.md`.

use remuda_verify::coverage::Point;
use remuda_verify::summary::VerifiedSummary;
use serde_json::Value;

use crate::support::{object, objects};

#[test]
fn each_proof_has_its_verdict_and_shows_its_batches() {
    let file: Value = serde_json::from_str(include_str!("../../../pkg/test/vectors/summary.json")).unwrap();
    for case in file["cases"].as_array().unwrap() {
        let verified =
            VerifiedSummary::verify(&object(&file["authority"]), &object(&file["streamId"]), object(&case["proof"]));
        assert_eq!(verified.as_ref().map_or_else(|it| it.code(), |_| "accepted"), case["verdict"], "{}", case["name"]);
        let Ok(summary) = verified else { continue };
        let after = object(&case["after"]);
        let spans = summary.spans(&object(&case["lane"]), after, &[]);
        let listed: Vec<_> = spans.iter().filter(|it| !it.lanes().is_empty()).map(|it| it.link().end()).collect();
        assert_eq!(listed, objects::<Point>(&case["listed"]), "{}", case["name"]);
        assert_eq!(spans.last().map_or(after, |it| it.link().end()), object(&case["through"]), "{}", case["name"]);
    }
}
