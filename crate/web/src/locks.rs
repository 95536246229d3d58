//! Web Locks, which all tabs and workers of an origin share.

use std::rc::Rc;

use futures_channel::oneshot;
use js_sys::{Array, Object, Promise, Reflect};
use wasm_bindgen::closure::Closure;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::{future_to_promise, spawn_local, JsFuture};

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

/// `navigator.locks.request` with one option set. It fails where the browser denies locks, as in a sandboxed frame.
pub(crate) async fn request(
    locks: &JsValue,
    name: &str,
    option: &str,
    on_stolen: Rc<dyn Fn()>,
) -> Result<Option<Lock>, JsValue> {
    let options = Object::new();
    Reflect::set(&options, &option.into(), &JsValue::TRUE)?;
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
