//! Asynchronous functions that an application supplies.

use std::future::Future;
use std::rc::Rc;

use futures_util::future::LocalBoxFuture;

/// An asynchronous function from `A` to `R`. Clones share it.
pub struct Callback<A, R>(Rc<dyn Fn(A) -> LocalBoxFuture<'static, R>>);

impl<A, R> Callback<A, R> {
    /// Wraps a function.
    pub fn new<F: Future<Output = R> + 'static>(function: impl Fn(A) -> F + 'static) -> Self {
        Self(Rc::new(move |argument| Box::pin(function(argument))))
    }

    /// Calls it.
    pub fn call(&self, argument: A) -> LocalBoxFuture<'static, R> {
        (self.0)(argument)
    }
}

impl<A, R> Clone for Callback<A, R> {
    fn clone(&self) -> Self {
        Self(Rc::clone(&self.0))
    }
}

impl<A, R> std::fmt::Debug for Callback<A, R> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Callback")
    }
}
