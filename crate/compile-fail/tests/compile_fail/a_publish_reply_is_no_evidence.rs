//! What a publish reply says moves no received boundary.

use remuda_topics::position::limits::ReceiptLimits;
use remuda_topics::position::memory::MemoryTopicStore;
use remuda_topics::position::receipt::receive;
use remuda_streaming::proto::PublishResponse;

async fn advance(store: &MemoryTopicStore, told: PublishResponse) {
    let _ = receive(store, &ReceiptLimits::default(), vec![told]).await;
}

fn main() {}
