//! Notices when the device's clock is set. No browser has an event for that.

use js_sys::Function;
use wasm_bindgen::{JsCast, JsValue};

use super::{Commands, Input};
use crate::clock::{milliseconds, now_ms, set_back_ms, sleep};
use crate::script::{global, member};

const TICK_MS: u64 = 1_000;
/// Smaller steps are ordinary adjustments.
const STEP_MS: u64 = 3_000;

/// Reports each step to the driver, until that ends.
pub(super) async fn watch(commands: Commands) {
    let (mut last_lead_ms, mut reported_back_ms) = (lead_ms(), 0);
    while !commands.0.is_closed() {
        let lead_ms = lead_ms();
        let is_forward = lead_ms > last_lead_ms + STEP_MS;
        if is_forward || set_back_ms() > reported_back_ms + STEP_MS {
            reported_back_ms = set_back_ms();
            commands.input(Input::ClockStep { is_forward });
        }
        last_lead_ms = lead_ms;
        sleep(TICK_MS).await;
    }
}

/// How far our time is ahead of the monotonic clock. It grows when the device's clock is set forward, and often during a sleep.
fn lead_ms() -> u64 {
    let performance = global("performance");
    let now = member(&performance, "now").dyn_into::<Function>().ok();
    let monotonic = now.and_then(|now| now.call1(&performance, &JsValue::UNDEFINED).ok()?.as_f64());
    monotonic.map_or(0, |monotonic| now_ms().saturating_sub(milliseconds(monotonic)))
}
