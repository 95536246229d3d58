//! A signed request to the provider's HTTP routes for a stream (`spec/SNAPSHOTS.md`).

use remuda_client::{Archive, RangeFault, StoreRequest};
use remuda_session::TransportError;
use remuda_web::driver::Holder;
use remuda_web::fetch::{self, ExchangeLimits, HttpFault};
use remuda_wire::archive::MAX_SNAPSHOT_BYTES;
use remuda_wire::Remedy;

use crate::{Client, Failure};

/// The largest snapshot, with room for its manifest and grant.
const LIMITS: ExchangeLimits = ExchangeLimits { max_body_bytes: MAX_SNAPSHOT_BYTES + (1 << 20), timeout_ms: 20_000 };

impl Client {
    /// Tries each node in turn. `time_ms` is the provider's time.
    pub(crate) async fn post_to_store(
        &self,
        archive: &Archive,
        route: &str,
        content: Vec<u8>,
        time_ms: u64,
    ) -> Result<Vec<u8>, Failure> {
        let path = format!("/snapshots/{}/{route}", self.stream_id);
        let request = StoreRequest { path, content, grant: &archive.grant, time_ms };
        let unsigned = RangeFault::Transport(TransportError::Other);
        let body = request.body(self.credentials.sign(request.digest()).await.ok_or(unsigned)?);
        let mut failure = Failure::no_endpoint();
        for endpoint in self.addresses.at_nodes(&request.path) {
            match fetch::post_to_store(&endpoint, &body, None, LIMITS).await {
                Ok((answer, _)) => return Ok(answer),
                Err(fault) => failure = unserved(&fault),
            }
        }
        Err(failure)
    }
}

fn unserved(fault: &HttpFault) -> Failure {
    match fault {
        HttpFault::Http { status: 403 } => Failure::new(
            "client/snapshot-refused",
            Remedy::Surface,
            "The snapshot store refused the request. The grant needs REPLAY and this lane.",
        ),
        _ => store_failure(&fault.to_string()),
    }
}

/// The provider's store has given no usable answer.
pub fn store_failure(cause: &str) -> Failure {
    let advice = "Check the network, and that the proxy forwards /snapshots.";
    Failure::new("client/snapshot-store", Remedy::Retry, &format!("The snapshot store failed: {cause}. {advice}"))
}
