//! Chooses between the HTTP reader of a feed and the application's own.

use js_sys::{Function, Promise};
use remuda_session::Transport;
use remuda_wasm_js::object::{number, Builder};
use remuda_wasm_js::options::{bytes, flag, function, optional, text};
use remuda_wasm_js::source::{dialable, plain};
use remuda_watchtower::transport::{Request, STATUS_REFUSED};
use remuda_watchtower::StreamId;
use remuda_web::feeds::watchtower::{http_reader, FeedReader};
use remuda_web::fetch::{Answer, HttpFault};
use remuda_web::Callback;
use wasm_bindgen::JsValue;
use wasm_bindgen_futures::JsFuture;

use crate::source::tokens;

pub fn reader(options: &JsValue, stream_id: &StreamId) -> Result<FeedReader, JsValue> {
    if optional(options, "read").is_none() {
        let endpoint = dialable(text(options, "endpoint")?, "endpoint", Transport::LongPoll, options)?;
        return Ok(http_reader(&endpoint, stream_id, plain(options), tokens(options)?));
    }
    let read = function(options, "read")?;
    Ok(Callback::new(move |request| {
        let asking = ask(read.clone(), request);
        // The package has already reported what the function threw.
        async { asking.await.map_err(|_| HttpFault::Other("`read` failed".into())) }
    }))
}

async fn ask(read: Function, request: Request) -> Result<Answer, JsValue> {
    let (name, from, limit) = match request {
        Request::GetSince { cursor, limit } => ("cursor", cursor, limit),
        Request::GetKeyHistory { from_signing_key_id, limit } => ("fromSigningKeyId", from_signing_key_id, limit),
    };
    let argument = Builder::new().with("method", request.method()).with("body", &request.to_bytes()[..]);
    let argument = argument.with(name, &from).with_value("limit", &number(limit)).build();
    let answer = JsFuture::from(Promise::resolve(&read.call1(&JsValue::UNDEFINED, &argument)?)).await?;
    Ok(Answer { status: if flag(&answer, "isError") { STATUS_REFUSED } else { 200 }, body: bytes(&answer, "body")? })
}
