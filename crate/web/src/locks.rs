//! Web Locks, which all tabs and workers of an origin share.

use std::cell::Cell;
use std::rc::Rc;

use futures_channel::oneshot;
use js_sys::{Array, Object, Promise, Reflect};
use wasm_bindgen::closure::Closure;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::{future_to_promise, spawn_local, JsFuture};
use web_sys::AbortController;

use crate::script::{call, global, member};

/// A held lock. Dropping it releases the lock, and so does the end of its page.
pub struct Lock {
    _release: oneshot::Sender<()>,
}

/// Takes a lock, or returns `None` if it is held.
///
/// # Errors
/// The browser has no locks, or denies them.
pub async fn try_lock(name: &str) -> Result<Option<Lock>, JsValue> {
    request(&member(&global("navigator"), "locks"), name, "ifAvailable", Rc::new(|| ())).await
}

/// As [`try_lock`]. `on_stolen` is called if another tab takes the lock with [`steal`].
///
/// # Errors
/// The browser has no locks, or denies them.
pub async fn take_if_free(name: &str, on_stolen: Rc<dyn Fn()>) -> Result<Option<Lock>, JsValue> {
    request(&member(&global("navigator"), "locks"), name, "ifAvailable", on_stolen).await
}

/// Takes a lock from its holder.
///
/// # Errors
/// The browser has no locks, or denies them.
pub async fn steal(name: &str, on_stolen: Rc<dyn Fn()>) -> Result<Lock, JsValue> {
    request(&member(&global("navigator"), "locks"), name, "steal", on_stolen).await?.ok_or(JsValue::UNDEFINED)
}

/// Waits for a lock. Dropping the future leaves the queue.
///
/// # Errors
/// The browser has no locks, or denies them.
pub async fn wait(name: &str, on_stolen: Rc<dyn Fn()>) -> Result<Lock, JsValue> {
    struct Withdrawal(AbortController);
    impl Drop for Withdrawal {
        /// It has no effect on a lock that was granted.
        fn drop(&mut self) {
            self.0.abort();
        }
    }
    let withdrawal = Withdrawal(AbortController::new()?);
    // A withdrawn request fails with the same error as a stolen lock.
    let is_held = Rc::new(Cell::new(false));
    let was_held = Rc::clone(&is_held);
    let on_abort = Rc::new(move || was_held.get().then(&*on_stolen).unwrap_or_default());
    let option = ("signal", withdrawal.0.signal().into());
    let lock = request_with(&member(&global("navigator"), "locks"), name, option, on_abort).await?;
    is_held.set(true);
    lock.ok_or(JsValue::UNDEFINED)
}

/// `navigator.locks.request` with one option set. It fails where the browser denies locks, as in a sandboxed frame.
pub(crate) async fn request(
    locks: &JsValue,
    name: &str,
    option: &str,
    on_stolen: Rc<dyn Fn()>,
) -> Result<Option<Lock>, JsValue> {
    request_with(locks, name, (option, JsValue::TRUE), on_stolen).await
}

async fn request_with(
    locks: &JsValue,
    name: &str,
    (option, value): (&str, JsValue),
    on_stolen: Rc<dyn Fn()>,
) -> Result<Option<Lock>, JsValue> {
    let options = Object::new();
    Reflect::set(&options, &option.into(), &value)?;
    let (grant, granted) = oneshot::channel();
    let hold = Closure::once(move |lock: JsValue| {
        let (release, released) = oneshot::channel();
        // If the caller has gone, this drops and so releases the lock.
        drop(grant.send((!lock.is_null()).then_some(Lock { _release: release })));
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
