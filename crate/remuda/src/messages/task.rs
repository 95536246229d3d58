//! The background work of a list or an inbox.

use std::future::Future;

use futures_util::future::{abortable, AbortHandle};
use futures_util::FutureExt;
use wasm_bindgen_futures::spawn_local;

/// It runs until this is dropped.
pub struct Task(AbortHandle);

impl Task {
    pub fn spawn(work: impl Future<Output = ()> + 'static) -> Self {
        let (work, abort) = abortable(work);
        spawn_local(work.map(drop));
        Self(abort)
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}
