//! Limits the long polls held open to one host, across all workers and tabs of an origin.
//!
//! A browser opens six HTTP/1.1 connections to a host. Five Web Locks admit five polls, which leaves one connection
//! for appends. Further streams take turns: a waiting poll steals a lock, and its holder gives its poll up.

use std::rc::Rc;

use js_sys::Array;

use crate::clock::{jitter, now_ms, sleep_until};
use crate::dial::Endpoint;
use crate::locks::{request, Lock};
use crate::script::{call, global, member};

const SLOTS: u64 = 5;
/// How long a poll waits before it steals a slot.
const TURN_MS: u64 = 1_500;

/// Waits for a slot. Returns `None` where no limit is needed or Web Locks are missing.
pub async fn acquire(endpoint: &Endpoint, on_stolen: Rc<dyn Fn()>) -> Option<Lock> {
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
