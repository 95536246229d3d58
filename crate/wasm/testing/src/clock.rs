//! The browser's clock, for code that may move between threads although there is one.

use std::pin::pin;
use std::time::Duration;

use futures_channel::oneshot;
use futures_util::future::{select, BoxFuture};
use futures_util::FutureExt;
use remuda_broker::clock::Host;
use remuda_web::clock::{now_ms, sleep_until};
use wasm_bindgen_futures::spawn_local;

/// The time of this page.
pub struct Page;

impl Host for Page {
    fn now_ms(&self) -> u64 {
        now_ms()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        let until = now_ms().saturating_add(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX));
        let (mut awake, slept) = oneshot::channel::<()>();
        // The timer is cleared with whoever waits for it.
        spawn_local(async move {
            select(pin!(sleep_until(until)), awake.cancellation()).await;
            let _ = awake.send(());
        });
        slept.map(drop).boxed()
    }
}
