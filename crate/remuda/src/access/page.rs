//! The parts of a page that `connect` uses. A worker has none of them.

use js_sys::{Date, Function, Reflect};
use remuda_web::clock::{now_ms, sleep_until};
use wasm_bindgen::{JsCast, JsValue};

/// How often a hidden tab looks whether it can show its question.
const VISIBILITY_POLL_MS: u64 = 500;

/// Asks the user whether these appends are theirs. `None` leaves the question for the next start.
///
/// Cancelling deletes nothing, because a browser may also cancel a dialog that it does not show.
pub async fn ask_user(count: usize, since_ms: u64) -> Option<bool> {
    let confirm: Function = Reflect::get(&js_sys::global(), &"confirm".into()).ok()?.dyn_into().ok()?;
    let confirms = |text: String| confirm.call1(&JsValue::UNDEFINED, &text.into()).is_ok_and(|it| it.is_truthy());
    // A browser cancels the dialog of a hidden tab.
    while of_document("visibilityState").as_deref() == Some("hidden") {
        sleep_until(now_ms() + VISIBILITY_POLL_MS).await;
    }
    let since = Date::new(&js_sys::parse_float(&since_ms.to_string()).into());
    let since = since.to_locale_string("default", &JsValue::UNDEFINED);
    let what = format!("{count} {}, since {since}", if count == 1 { "message" } else { "messages" });
    let found = format!("This browser has unsent changes ({what}). Somebody else may have made them.");
    if confirms(format!("{found}\n\nIf they are yours, choose OK to send them under your name.")) {
        return Some(true);
    }
    confirms(format!("Delete these changes ({what})?\n\nChoose Cancel to decide at your next visit.")).then_some(false)
}

fn of_document(name: &str) -> Option<String> {
    let document = Reflect::get(&js_sys::global(), &"document".into()).ok()?;
    Reflect::get(&document, &name.into()).ok()?.as_string()
}
