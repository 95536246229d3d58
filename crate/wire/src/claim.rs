//! Signed claims: where a stream and its lanes end, by the provider's word. They are Remuda's extension of CIP-39.
//!
//! A claim proves nothing about the stream. Its signature makes a false one evidence. `spec/CLAIMS.md` has the rules.

use crate::bound::MAX_LANE_IDS_PER_GRANT;
use crate::bytes::{Bytes32, Signature};
use crate::codec::{Canonical, List};
use crate::context::{FinalizedView, SigningContext};
use crate::range::StreamPoint;
use crate::signed::{ProviderSigned, Signed};
use crate::writer::Writer;

/// The response header that carries the claim of a range page, in hexadecimal.
pub const CLAIM_HEADER: &str = "remuda-claim";
/// The claim of a range page lists its lanes only up to this number, because proxies limit the size of headers.
pub const MAX_HEADER_LANES: usize = 16;

object! {
    /// The end of one lane.
    #[derive(Copy)]
    pub struct LaneHead {
        lane_id: Bytes32,
        /// The point after its last record or batch before the claim's `head`. The start of the stream if it has none.
        head: StreamPoint,
    }
}

object! {
    /// The provider's statement that each listed lane has no retained record between its own head and the stream's.
    pub struct HeadClaim {
        context: SigningContext,
        served_at: FinalizedView,
        stream_id: Bytes32,
        /// The digest that the holder signed for the request. Zero in a claim that stands for skipped batches.
        request: Bytes32,
        /// The records before this point have expired.
        floor: StreamPoint,
        /// The end of the stream, or of the skipped batches.
        head: StreamPoint,
        /// No record from `head` on was committed before this time. Zero states no time.
        as_of_ms: u64,
        lanes: List<LaneHead, MAX_LANE_IDS_PER_GRANT>,
        signature: Signature,
    }
}

impl Signed for HeadClaim {
    fn domain(&self) -> &'static str {
        "remuda/head-claim/v1"
    }

    fn context(&self) -> &SigningContext {
        &self.context
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn write(&self, writer: &mut Writer) {
        self.encode(writer);
    }
}

impl ProviderSigned for HeadClaim {
    fn served_at(&self) -> &FinalizedView {
        &self.served_at
    }

    fn stream_id(&self) -> &Bytes32 {
        &self.stream_id
    }
}
