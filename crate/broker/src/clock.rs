//! Time: the provider, unlike everything that judges it, may read a clock.

use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use futures_util::future::BoxFuture;

/// Time where there is no tokio: what a browser gives.
pub trait Host: Send + Sync {
    /// Milliseconds since 1970.
    fn now_ms(&self) -> u64;

    /// Ends after so long.
    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()>;
}

/// What a provider reads the time from.
#[derive(Clone, Default)]
pub enum Clock {
    /// The system's clock.
    #[default]
    System,
    /// Another, in milliseconds since 1970: a simulation's, where tokio's own is paused, or one that is wrong.
    Virtual(Arc<dyn Fn() -> u64 + Send + Sync>),
    /// Whatever it runs in, of one thread.
    Host(Arc<dyn Host>),
}

impl Clock {
    /// The system's clock, ahead by so many milliseconds.
    pub fn ahead_by(ahead_ms: i64) -> Self {
        match ahead_ms {
            0 => Self::System,
            ahead_ms => Self::Virtual(Arc::new(move || now_ms().saturating_add_signed(ahead_ms))),
        }
    }

    /// Milliseconds since 1970.
    pub fn now_ms(&self) -> u64 {
        match self {
            Self::System => now_ms(),
            Self::Virtual(now_ms) => now_ms(),
            Self::Host(host) => host.now_ms(),
        }
    }

    /// Milliseconds from an arbitrary start. Setting the system's clock does not change them.
    pub fn steady_ms(&self) -> u64 {
        static START: LazyLock<Instant> = LazyLock::new(Instant::now);
        match self {
            Self::System => u64::try_from(START.elapsed().as_millis()).unwrap_or(u64::MAX),
            Self::Virtual(_) | Self::Host(_) => self.now_ms(),
        }
    }

    /// Whether [`Self::write`] runs on another thread.
    pub(crate) const fn has_threads(&self) -> bool {
        matches!(self, Self::System)
    }

    /// Ends after so long.
    pub async fn sleep(&self, duration: Duration) {
        match self {
            Self::System | Self::Virtual(_) => tokio::time::sleep(duration).await,
            Self::Host(host) => host.sleep(duration).await,
        }
    }

    /// What is left of `length` since `began_ms`; nothing when the clock ran back.
    pub(crate) fn left(&self, began_ms: u64, length: Duration) -> Duration {
        let passed = self.now_ms().checked_sub(began_ms).map(Duration::from_millis);
        length.saturating_sub(passed.unwrap_or(length))
    }

    /// Runs what writes to the store where nothing can be awaited: other tasks of a busy worker move elsewhere meanwhile.
    pub fn write_here<T>(&self, write: impl FnOnce() -> T) -> T {
        #[cfg(not(target_arch = "wasm32"))]
        if let (Self::System, Ok(runtime)) = (self, tokio::runtime::Handle::try_current()) {
            if runtime.runtime_flavor() == tokio::runtime::RuntimeFlavor::MultiThread {
                return tokio::task::block_in_place(write);
            }
        }
        write()
    }

    /// Runs what writes to the store: beside other tasks, or in a simulation in their order.
    pub async fn write<T: Send + 'static>(
        &self,
        write: impl FnOnce() -> anyhow::Result<T> + Send + 'static,
    ) -> anyhow::Result<T> {
        match self {
            Self::System => {
                let span = tracing::Span::current();
                tokio::task::spawn_blocking(move || span.in_scope(write)).await?
            }
            Self::Virtual(_) | Self::Host(_) => write(),
        }
    }
}

impl std::fmt::Debug for Clock {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::System => "System",
            Self::Virtual(_) => "Virtual",
            Self::Host(_) => "Host",
        })
    }
}

/// Milliseconds since 1970; zero for a clock before that.
fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
