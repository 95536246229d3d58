//! Timing and overlapping the steps of a build.

use std::thread::ScopedJoinHandle;
use std::time::Instant;

use anyhow::Result;

/// Runs a step and prints its duration if it took a second or more.
pub fn timed<T>(name: &str, step: impl FnOnce() -> Result<T>) -> Result<T> {
    let started = Instant::now();
    let result = step();
    let seconds = started.elapsed().as_secs();
    if seconds > 0 {
        eprintln!("[time] {name}: {seconds} s");
    }
    result
}

/// Runs two steps concurrently and waits for both.
pub fn join<A, B: Send>(
    first: impl FnOnce() -> Result<A>,
    second: impl FnOnce() -> Result<B> + Send,
) -> Result<(A, B)> {
    std::thread::scope(|scope| {
        let thread = scope.spawn(second);
        let first = first();
        let second = wait(thread);
        Ok((first?, second?))
    })
}

/// Waits for a step that runs on a thread, and passes its panic on.
pub fn wait<T>(thread: ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
