//! A guard between `tonic-web-wasm-client` and `fetch`.
//!
//! Version 0.9.2 buffers any declared length and drops trailers that span two chunks.
//! The guard checks each length before buffering and passes on whole frames only.
//! The library calls the global `fetch`, so the guard replaces it for the duration of each poll of a call.
//! Application code never runs during such a poll.

use std::cell::{Cell, RefCell};
use std::future::{poll_fn, Future};
use std::pin::pin;
use std::rc::Rc;

use futures_util::future::{abortable, AbortHandle};
use futures_util::stream::try_unfold;
use futures_util::TryStreamExt;
use js_sys::{Reflect, Uint8Array};
use remuda_streaming::bound::MAX_MESSAGE_BYTES;
use remuda_streaming::grpc_web::{request_body, GrpcWebBody, CONTENT_TYPE};
use remuda_streaming::{GrpcCode, GrpcStatus, StreamRefused};
use remuda_topics::receiver::CallFailure;
use remuda_web::dial::Endpoint;
use remuda_web::fetch::{OpenAnswer, Upload};
use wasm_bindgen::closure::Closure;
use wasm_bindgen::JsValue;
use wasm_bindgen_futures::{future_to_promise, JsFuture};
use web_sys::{AbortController, Request, Response};

const READ_HEADERS: [&str; 4] = ["content-type", "grpc-status", "grpc-message", "grpc-status-details-bin"];
const SUCCESS_TRAILERS: &[u8] = b"\x80\0\0\0\x10grpc-status: 0\r\n";
/// How long a unary call may be silent, in milliseconds. The engine times streams.
const UNARY_TIMEOUT_MS: u64 = 60_000;

/// Guards one call. Dropping it aborts the request.
pub struct Guard(Rc<Call>);

struct Call {
    endpoint: Endpoint,
    is_unary: bool,
    failure: RefCell<Option<CallFailure>>,
    abort_head: Cell<Option<AbortHandle>>,
    abort_body: Cell<Option<AbortController>>,
}

impl Guard {
    pub fn new(endpoint: Endpoint, is_unary: bool) -> Self {
        Self(Rc::new(Call {
            endpoint,
            is_unary,
            failure: RefCell::default(),
            abort_head: Cell::default(),
            abort_body: Cell::default(),
        }))
    }

    /// Runs one call of a generated client.
    pub async fn run<T>(
        &self,
        future: impl Future<Output = tonic::Result<tonic::Response<T>>>,
    ) -> Result<T, CallFailure> {
        let call = Rc::clone(&self.0);
        let fetch = Closure::<dyn Fn(Request) -> JsValue>::new(move |request| {
            let (response, handle) = abortable(Rc::clone(&call).fetch(request));
            call.abort_head.set(Some(handle));
            future_to_promise(async { Ok(response.await.map_err(|_| JsValue::from("aborted"))??.into()) }).into()
        });
        let mut future = pin!(future);
        let response = poll_fn(|context| {
            let original = replace_fetch(fetch.as_ref())?;
            let polled = future.as_mut().poll(context);
            replace_fetch(&original)?;
            polled.map_err(|_| self.failure())
        });
        Ok(response.await?.into_inner())
    }

    /// Why tonic reported an error. Unless the guard saw a cause, the response lacked its message.
    pub fn failure(&self) -> CallFailure {
        self.0.failure.take().unwrap_or(CallFailure::Refused(StreamRefused::Protobuf))
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        self.0.abort_head.take().inspect(AbortHandle::abort);
        self.0.abort_body.take().inspect(AbortController::abort);
    }
}

/// Returns the previous `fetch`. If it cannot be replaced, no unguarded request is made.
fn replace_fetch(fetch: &JsValue) -> Result<JsValue, CallFailure> {
    let (global, name) = (js_sys::global(), JsValue::from("fetch"));
    match (Reflect::get(&global, &name), Reflect::set(&global, &name, fetch)) {
        (Ok(previous), Ok(true)) => Ok(previous),
        _ => {
            Err(CallFailure::Status(GrpcStatus::new(GrpcCode::Internal, "the global `fetch` must be writable".into())))
        }
    }
}

impl Call {
    async fn fetch(self: Rc<Self>, request: Request) -> Result<Response, JsValue> {
        let body = Uint8Array::new(&JsFuture::from(request.array_buffer()?).await?);
        let frames =
            self.send(Upload::from_parts(request.headers(), body)).await.map_err(|failure| self.fail(failure))?;
        let frames = try_unfold(Some(frames), Frames::next)
            .map_ok(|bytes| Uint8Array::from(bytes.as_slice()).into())
            .map_err(move |failure| self.fail(failure));
        let stream = wasm_streams::ReadableStream::from_stream(frames).into_raw();
        let response = Response::new_with_opt_readable_stream(Some(&stream))?;
        response.headers().set("content-type", CONTENT_TYPE)?;
        Ok(response)
    }

    async fn send(&self, upload: Upload) -> Result<Frames, CallFailure> {
        let timeout_ms = if self.is_unary { UNARY_TIMEOUT_MS } else { u64::MAX };
        let answer =
            OpenAnswer::to(&self.endpoint, Some(upload), timeout_ms).await.map_err(|_| CallFailure::Unreachable)?;
        self.abort_body.set(Some(answer.controller()));
        let headers = READ_HEADERS.map(|name| (name, answer.header(name)));
        let headers = headers.iter().filter_map(|(name, value)| Some((*name, value.as_deref()?)));
        let status = GrpcStatus::from_http(answer.status(), headers.clone());
        let is_grpc =
            answer.header("content-type").is_some_and(|it| it.to_ascii_lowercase().starts_with("application/grpc"));
        if answer.status() != 200 || (!is_grpc && status.http_status.is_none()) {
            return Err(CallFailure::Status(status));
        }
        // A successful response that is not gRPC comes from a proxy or a captive portal.
        if !is_grpc {
            return Err(CallFailure::Unreachable);
        }
        let body = GrpcWebBody::new(200, headers, MAX_MESSAGE_BYTES).map_err(CallFailure::Refused)?;
        Ok(Frames { answer, body, allowed: if self.is_unary { 1 } else { u64::MAX }, framing: Ok(()) })
    }

    fn fail(&self, failure: CallFailure) -> JsValue {
        self.failure.replace(Some(failure));
        "the call failed".into()
    }
}

struct Frames {
    answer: OpenAnswer,
    body: GrpcWebBody,
    /// How many more messages the response may have.
    allowed: u64,
    /// A framing error is reported after the messages that precede it.
    framing: Result<(), StreamRefused>,
}

impl Frames {
    /// The next whole frames, and the reader of the rest.
    async fn next(frames: Option<Self>) -> Result<Option<(Vec<u8>, Option<Self>)>, CallFailure> {
        let Some(mut frames) = frames else { return Ok(None) };
        loop {
            let mut whole = Vec::new();
            while let Some(message) = frames.body.poll_message() {
                frames.allowed = frames.allowed.checked_sub(1).ok_or(CallFailure::ExtraMessage)?;
                whole.extend(request_body(&message).ok_or(CallFailure::Refused(StreamRefused::MessageTooLarge))?);
            }
            if frames.allowed == 0 && frames.body.is_inside_message() {
                return Err(CallFailure::ExtraMessage);
            }
            if !whole.is_empty() {
                return Ok(Some((whole, Some(frames))));
            }
            frames.framing.map_err(CallFailure::Refused)?;
            let Some(chunk) = frames.answer.next_piece().await.map_err(|_| CallFailure::Unreachable)? else { break };
            frames.framing = frames.body.handle_chunk(&chunk.to_vec());
        }
        match frames.body.end().map_err(CallFailure::Refused)? {
            status if status.code() == GrpcCode::Ok => Ok(Some((SUCCESS_TRAILERS.to_vec(), None))),
            status => Err(CallFailure::Status(status)),
        }
    }
}
