//! Refusals of the two protocols as failures.

use remuda_bps::connection::CloseReason;
use remuda_bps::publisher::PublishRefused;
use remuda_bps::BpsRefusal;
use remuda_client::{with_advice, Failure};
use remuda_position::StoreError;
use remuda_watchtower::WatchtowerRefusal;
use remuda_wire::Remedy;

/// Our own disk failed us.
pub fn of_store(error: StoreError) -> Failure {
    Failure::from(&error)
}

/// A refusal of a feed, by its table.
pub fn of_watchtower(refusal: WatchtowerRefusal) -> Failure {
    Failure {
        code: refusal.code().into(),
        remedy: refusal.remedy(),
        rule: format!("CIP-7: {}", refusal.section()),
        meaning: with_advice(refusal.code(), refusal.meaning(), refusal.remedy()),
    }
}

/// A refusal of a broadcast, by its table.
pub fn of_bps(refusal: BpsRefusal) -> Failure {
    Failure {
        code: refusal.code().into(),
        remedy: refusal.remedy(),
        rule: format!("SWIP-74: {}", refusal.section()),
        meaning: with_advice(refusal.code(), refusal.meaning(), refusal.remedy()),
    }
}

/// Why a connection to a broker ended.
pub fn of_close(reason: CloseReason) -> Failure {
    if let CloseReason::Violation(refusal) = reason {
        return of_bps(refusal);
    }
    let meaning = match reason {
        CloseReason::InvalidChunk => "The node refused a chunk. Check the publisher's key and topic.",
        CloseReason::InvalidMessage => "The node refused a message. Check that its bridge revision matches.",
        CloseReason::BrokerGone => "The BPS broker has gone. Try again, or use another broker.",
        CloseReason::Exhausted => "The node or the cohort is full. Try again later.",
        CloseReason::Abnormal => "The BPS connection broke or could not be opened. Check the network and the URL.",
        CloseReason::Unauthenticated => {
            "The broker refused the token. Check that `authorization` returns `Bearer ` and a current topics token."
        }
        CloseReason::Rejected => "The broker refuses this stream for good. Check the topic and its owner.",
        CloseReason::Deadline => "An answer or the publisher's signature came too late. Try again.",
        CloseReason::Signer => "The signer failed or is not the topic's owner. Check `key`.",
        CloseReason::Requested => "The application closed the connection.",
        CloseReason::Closed(_) | CloseReason::Violation(_) => {
            "The node closed the connection with another code. See its log."
        }
    };
    let rule = "SWIP-74: bridge".into();
    Failure { code: reason.code().into(), remedy: reason.remedy(), rule, meaning: meaning.into() }
}

/// Why an update is not taken.
pub fn of_publishing(refused: PublishRefused) -> Failure {
    let (code, remedy, meaning) = match refused {
        PublishRefused::PayloadTooLong => {
            ("publish/payload-too-long", Remedy::FixRequest, "An update exceeds 4,096 bytes. Split it.")
        }
        PublishRefused::QueueFull => {
            ("publish/queue-full", Remedy::Retry, "Too many updates are waiting. Await earlier ones.")
        }
        PublishRefused::IndicesExhausted => {
            ("publish/indices-exhausted", Remedy::Halt, "The publisher has used every index. Use a new topic.")
        }
    };
    Failure { code: code.into(), remedy, rule: String::new(), meaning: meaning.into() }
}
