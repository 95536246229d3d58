//! Writes the log from a thread of its own, so that a reader that stalls never blocks a request.

use std::io::Write;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{sync_channel, Receiver, SyncSender};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Later lines are dropped while this many wait.
const MAX_WAITING_LINES: usize = 8_192;
/// The longest wait for the reader at the start and at the end of the process.
const FLUSH_LIMIT: Duration = Duration::from_secs(1);

enum Entry {
    Line(Vec<u8>),
    Flush(SyncSender<()>),
}

/// A queue of log lines. Each `write` is one line, and never waits.
pub(crate) struct Log {
    queue: SyncSender<Entry>,
    dropped: Arc<AtomicU64>,
}

impl Log {
    /// The log on standard error.
    pub fn standard_error() -> &'static Self {
        static LOG: OnceLock<Log> = OnceLock::new();
        LOG.get_or_init(|| Self::new(std::io::stderr()))
    }

    fn new(output: impl Write + Send + 'static) -> Self {
        let ((queue, entries), dropped) = (sync_channel(MAX_WAITING_LINES), Arc::<AtomicU64>::default());
        let counter = Arc::clone(&dropped);
        std::thread::spawn(move || drain(&entries, output, &counter));
        Self { queue, dropped }
    }

    /// Queues a line, or drops it if the queue is full.
    pub fn push(&self, line: Vec<u8>) {
        if self.queue.try_send(Entry::Line(line)).is_err() {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Waits a moment for the queued lines. Returns whether they were written.
    pub fn settle(&self) -> bool {
        let (done, wait) = sync_channel(1);
        self.queue.try_send(Entry::Flush(done)).is_ok() && wait.recv_timeout(FLUSH_LIMIT).is_ok()
    }
}

impl Write for &Log {
    fn write(&mut self, line: &[u8]) -> std::io::Result<usize> {
        self.push(line.to_vec());
        Ok(line.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

fn drain(entries: &Receiver<Entry>, mut output: impl Write, dropped: &AtomicU64) {
    loop {
        let waiting = entries.try_recv().or_else(|_| {
            let lines = dropped.swap(0, Ordering::Relaxed);
            if lines > 0 {
                tracing::warn!(lines, "log lines were dropped, because nothing read the log");
            }
            entries.recv()
        });
        match waiting {
            // A log on a full disk must not end the provider, and the failure has no other place to go.
            Ok(Entry::Line(line)) => drop(output.write_all(&line)),
            Ok(Entry::Flush(done)) => done.try_send(()).unwrap_or_default(),
            Err(_) => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{sync_channel, Log, Ordering, SyncSender, Write, MAX_WAITING_LINES};

    /// Each write waits until the test takes it.
    struct Reader(SyncSender<Vec<u8>>);

    impl Write for Reader {
        fn write(&mut self, line: &[u8]) -> std::io::Result<usize> {
            self.0.send(line.to_vec()).map(|()| line.len()).map_err(std::io::Error::other)
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_stalled_reader_loses_later_lines_and_blocks_nobody() {
        let (reader, lines) = sync_channel(0);
        let log = Log::new(Reader(reader));
        for number in 0..2 * MAX_WAITING_LINES {
            log.push(number.to_string().into_bytes());
        }
        assert!(log.dropped.load(Ordering::Relaxed) > 0);
        assert!(!log.settle());
        for number in 0..MAX_WAITING_LINES {
            assert_eq!(lines.recv().unwrap(), number.to_string().into_bytes());
        }
    }
}
