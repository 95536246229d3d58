//! The wall time and the processor time that a step takes.

use std::fmt;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use nix::sys::resource::{getrusage, UsageWho};
use nix::sys::time::TimeValLike;

/// The time that a step took.
pub struct Cost {
    wall: Duration,
    /// User and system time. A child process counts, with its own children, when it has been waited for.
    processor: Duration,
}

impl Cost {
    /// The titles of the columns that a cost prints as.
    pub const HEADING: &str = "    wall  processor";

    /// Runs a step and measures it.
    pub fn of<T>(step: impl FnOnce() -> T) -> Result<(T, Self)> {
        let (started, before) = (Instant::now(), processor_time()?);
        let result = step();
        Ok((result, Self { wall: started.elapsed(), processor: processor_time()?.saturating_sub(before) }))
    }
}

impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>6} s {:>8} s", self.wall.as_secs(), self.processor.as_secs())
    }
}

fn processor_time() -> Result<Duration> {
    let mut micros = 0;
    for who in [UsageWho::RUSAGE_SELF, UsageWho::RUSAGE_CHILDREN] {
        let usage = getrusage(who).context("cannot read the processor time")?;
        micros += (usage.user_time() + usage.system_time()).num_microseconds();
    }
    Ok(Duration::from_micros(micros.try_into()?))
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::Cost;

    #[test]
    fn the_work_of_a_child_counts() {
        // The kernel ends the loop after one second of processor time.
        let spin = || Command::new("sh").args(["-c", "ulimit -t 1; while :; do :; done"]).status();
        let (status, cost) = Cost::of(spin).expect("the times");
        assert!(!status.expect("a shell").success());
        assert!(cost.processor.as_millis() >= 500, "{:?}", cost.processor);
    }
}
