//! A writer that keeps the demo lanes filling, in either class.

use std::sync::Arc;
use std::time::Duration;

use remuda_wire::Payload;

use crate::site::Site;
use remuda_broker::record::application_header;
use remuda_broker::record::StoredRecord;
use remuda_broker::signer::random32;

/// How often it wakes.
const TICK: Duration = Duration::from_millis(20);

const LINES: [&str; 6] =
    ["moved a card", "wrote a line", "joined", "answered a question", "renamed a page", "left a comment"];

/// Runs a site together with its writer, until it is dropped.
pub async fn run_beside(site: Arc<Site>, block_ms: u64, rate: u32) {
    let writing = async {
        if let Err(error) = run(&site, rate).await {
            tracing::error!(%error, "the writer stopped");
        }
    };
    futures_util::future::join(site.run(block_ms), writing).await;
}

/// Appends about `rate` records a second to the lanes in turn, until the broker closes; none when it is zero.
///
/// # Errors
/// When there is no randomness.
async fn run(site: &Site, rate: u32) -> anyhow::Result<()> {
    if rate == 0 {
        return Ok(());
    }
    let (env, lanes) = (&site.exchange.env, &site.lanes);
    let stream_id = env.stream_id();
    let (mut owed, mut written, mut last_ms) = (0, 0usize, env.now_ms());
    loop {
        env.clock.sleep(TICK).await;
        let now_ms = env.now_ms();
        // Thousandths of a record; what a second or more of standstill would owe is not made up for.
        owed += u64::from(rate) * now_ms.saturating_sub(last_ms).min(1_000);
        last_ms = now_ms;
        while owed >= 1_000 {
            owed -= 1_000;
            let (Some(lane), Some(line)) = (lanes.get(written % lanes.len().max(1)), LINES.get(written % LINES.len()))
            else {
                return Ok(());
            };
            let payload = format!("{{\"lane\":\"{}\",\"number\":{written},\"text\":\"{line}\"}}", lane.name);
            let record = StoredRecord {
                header: application_header(&stream_id, &lane.id, &random32()?, env.now_ms()),
                payload: Payload::new(payload.into_bytes())?,
            };
            if site.write(record).await.is_err() {
                return Ok(());
            }
            written += 1;
        }
    }
}
