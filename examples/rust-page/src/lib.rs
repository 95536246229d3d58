//! Reads a stream over long-poll from a verified snapshot, and follows a topic over gRPC-Web.
//! Both positions are in IndexedDB, so both resume after a reload.

mod server;
mod stream;
mod topic;

use futures_util::future::join;
use wasm_bindgen::prelude::wasm_bindgen;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

#[wasm_bindgen]
extern "C" {
    /// Adds a line to a list of the page. In Leptos or Yew this would update a signal.
    fn show(list: &str, line: &str);
}

/// Runs until both connections have ended.
#[wasm_bindgen]
pub async fn start(user: &str) {
    let stream = async { report("stream", stream::run().await) };
    let topic = async { report("topic", topic::run(user).await) };
    join(stream, topic).await;
}

/// Ends both connections, and deletes the user's data from this browser.
#[wasm_bindgen(js_name = signOut)]
pub async fn sign_out(user: &str) {
    report("stream", remuda::sign_out(remuda::DATABASE, user).await.map_err(Into::into));
}

fn report(list: &str, outcome: Result<()>) {
    if let Err(error) = outcome {
        show(list, &format!("Stopped: {error}"));
    }
}
