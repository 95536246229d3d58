//! What a registration names as its target moves no received boundary.

use remuda_topics::position::limits::ReceiptLimits;
use remuda_topics::position::memory::MemoryTopicStore;
use remuda_topics::position::receipt::receive;
use remuda_streaming::Target;

async fn advance(store: &MemoryTopicStore, told: Target) {
    let _ = receive(store, &ReceiptLimits::default(), vec![told]).await;
}

fn main() {}
