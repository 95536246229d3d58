//! Ends a connection whose user or stream is gone. Each function returns the failure with which it has ended.

use std::future::Future;
use std::rc::Rc;

use futures_channel::oneshot;
use wasm_bindgen_futures::spawn_local;

use super::answer::Answer;
use super::forget::{still_stored, Remains};
use super::refused::{user_changed, Refused};
use super::Source;
use crate::{closed, Failure, Storage};

impl Source {
    pub(super) async fn halt(self: &Rc<Self>, refused: &Refused) -> Failure {
        let (failure, answer) = (refused.failure.clone(), self.answer());
        if !refused.proves_deletion(&answer) {
            return self.end(failure);
        }
        detached(Rc::clone(self).end_and_forget(failure, answer)).await
    }

    /// `other` is `None` if the user has disowned the page's appends.
    pub(super) async fn halt_for_other_user(self: &Rc<Self>, other: Option<String>) -> Failure {
        let source = Rc::clone(self);
        detached(async move {
            if let Some(other) = other {
                source.report(source.yield_to(&other).await);
            }
            source.end(user_changed())
        })
        .await
    }

    /// The data of a deleted stream leaves the device, unless it has unsent appends.
    async fn end_and_forget(self: Rc<Self>, failure: Failure, answer: Rc<Answer>) -> Failure {
        let Some(remains) = self.remains(&answer) else { return self.end(failure) };
        match remains.count_unsent().await {
            Ok(0) => {}
            Ok(unsent) => return self.end(still_stored(unsent)),
            Err(unknown) => self.link().report(unknown),
        }
        let ended = self.end(failure);
        // After a failure here, the next `connect` deletes the data.
        spawn_local(async move {
            let Some(remains) = self.remains(&answer) else { return };
            if remains.count_unsent().await == Ok(0) {
                self.report(remains.delete().await);
            }
        });
        ended
    }

    fn remains<'a>(&'a self, answer: &'a Answer) -> Option<Remains<'a>> {
        let Storage::Durable { database, user, .. } = &self.storage else { return None };
        Some(Remains { database, user, visits: self.visits()?, answer })
    }

    /// A sign-out keeps its own failure.
    fn end(&self, failure: Failure) -> Failure {
        match self.link().client() {
            Err(ended) if ended.code == "client/signed-out" => ended,
            _ => {
                self.link().halt(failure.clone());
                failure
            }
        }
    }
}

/// The machine halts only once, so the work must go on if its caller is dropped.
async fn detached(ending: impl Future<Output = Failure> + 'static) -> Failure {
    let (sender, ended) = oneshot::channel();
    // The connection has the failure too.
    spawn_local(async move { drop(sender.send(ending.await)) });
    ended.await.unwrap_or_else(|_| closed())
}
