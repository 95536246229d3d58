//! Limits the long polls held open to one host, across all workers and tabs of an origin.
//!
//! A browser opens six HTTP/1.1 connections to a host. Five Web Locks admit five polls, which leaves one connection
//! for appends. Further streams take turns: a waiting poll steals a lock, and its holder gives its poll up.

use std::rc::Rc;

use futures_channel::oneshot;
use js_sys::{Array, Function, Object, Promise, Reflect};
use wasm_bindgen::closure::Closure;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::{future_to_promise, spawn_local, JsFuture};

use crate::clock::{jitter, now_ms, sleep_until};
use crate::dial::Endpoint;
use crate::script::{global, member};

const SLOTS: u64 = 5;
/// How long a poll waits before it steals a slot.
const TURN_MS: u64 = 1_500;

/// Dropping it releases the slot.
pub struct PollSlot {
    _release: oneshot::Sender<()>,
}

/// Waits for a slot. Returns `None` where no limit is needed or Web Locks are missing.
pub async fn acquire(endpoint: &Endpoint, on_stolen: Rc<dyn Fn()>) -> Option<PollSlot> {
    let locks = member(&global("navigator"), "locks");
    if locks.is_undefined() || is_multiplexed(endpoint) {
        return None;
    }
    let name = |slot: u64| format!("remuda-poll/{}/{slot}", endpoint.authority());
    for delay_ms in [0, TURN_MS] {
        sleep_until(now_ms() + delay_ms).await;
        for slot in 0..SLOTS {
            if let Some(slot) = request(&locks, &name(slot), "ifAvailable", Rc::clone(&on_stolen)).await.ok()? {
                return Some(slot);
            }
        }
    }
    request(&locks, &name(jitter() % SLOTS), "steal", on_stolen).await.ok()?
}

/// Whether Resource Timing shows HTTP/2 or HTTP/3. Another origin must send `Timing-Allow-Origin` for that.
fn is_multiplexed(endpoint: &Endpoint) -> bool {
    let entries = call(&global("performance"), "getEntriesByName", &Array::of1(&endpoint.as_str().into()));
    let protocol = entries.ok().and_then(|entries| member(&member(&entries, "0"), "nextHopProtocol").as_string());
    matches!(protocol.as_deref(), Some("h2" | "h3"))
}

fn call(target: &JsValue, method: &str, arguments: &Array) -> Result<JsValue, JsValue> {
    member(target, method).dyn_into::<Function>()?.apply(target, arguments)
}

/// `navigator.locks.request` with one option set. It fails where the browser denies locks, as in a sandboxed frame.
async fn request(
    locks: &JsValue,
    name: &str,
    option: &str,
    on_stolen: Rc<dyn Fn()>,
) -> Result<Option<PollSlot>, JsValue> {
    let options = Object::new();
    Reflect::set(&options, &option.into(), &JsValue::TRUE)?;
    let (grant, granted) = oneshot::channel();
    let hold = Closure::once(move |lock: JsValue| {
        let (release, released) = oneshot::channel();
        // If the caller has gone, this drops the slot and so releases the lock.
        drop(grant.send((!lock.is_null()).then_some(PollSlot { _release: release })));
        future_to_promise(async move { Ok(released.await.is_ok().into()) })
    });
    let requested: Promise =
        call(locks, "request", &Array::of3(&name.into(), &options, hold.as_ref()))?.unchecked_into();
    spawn_local(async move {
        let ended = JsFuture::from(requested).await;
        drop(hold);
        if ended.is_err_and(|thrown| crate::script::fault_name(&thrown) == "AbortError") {
            on_stolen();
        }
    });
    granted.await.map_err(|_| JsValue::UNDEFINED)
}
