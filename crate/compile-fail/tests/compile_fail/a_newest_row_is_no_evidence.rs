//! What QueryNewest answers moves no received boundary.

use remuda_topics::position::limits::ReceiptLimits;
use remuda_topics::position::memory::MemoryTopicStore;
use remuda_topics::position::receipt::receive;
use remuda_streaming::proto::QueryNewestResponse;

async fn advance(store: &MemoryTopicStore, told: QueryNewestResponse) {
    let _ = receive(store, &ReceiptLimits::default(), vec![told]).await;
}

fn main() {}
