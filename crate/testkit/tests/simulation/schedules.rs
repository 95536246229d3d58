//! How many random schedules are run, and running them on every processor.
//!
//! `REMUDA_SCHEDULES` says how many in all; `cargo xtask simulate` sets it. Without it there are a few. `REMUDA_SCHEDULE` runs one alone, by
//! the seed that a failure names.

use std::panic::resume_unwind;
use std::sync::atomic::{AtomicU64, Ordering};

use remuda_session::Transports;

use super::world::World;

const FEW: u64 = 100;
/// A line is printed after so many.
const PROGRESS: u64 = 500;

/// The part of all schedules that one test runs, by hundredths: fast streams 55, standard ones 20, member keys 15, groups 5,
/// dead letters 5. Pipelining adds 26, and the feeds of each class 12.
pub fn share(percent: u64) -> u64 {
    let all = std::env::var("REMUDA_SCHEDULES").ok().map_or(FEW, |count| count.parse().expect("a number"));
    all * percent / 100
}

/// Runs the schedules `0..count` and adds up what each counts.
pub fn run_all<const N: usize>(name: &str, count: u64, run: impl Fn(u64) -> [u32; N] + Sync) -> [u32; N] {
    let alone = std::env::var("REMUDA_SCHEDULE").ok().map(|seed| seed.parse().expect("a number"));
    if let Some(seed) = alone {
        return run(seed);
    }
    let next = AtomicU64::new(0);
    let worker = || {
        let mut total = [0; N];
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= count {
                return total;
            }
            if seed > 0 && seed.is_multiple_of(PROGRESS) {
                println!("{name}: {seed} of {count} schedules");
            }
            let named = Named { name, seed };
            add(&mut total, run(seed));
            drop(named);
        }
    };
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let total = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(worker)).collect();
        workers.into_iter().fold([0; N], |mut sum, worker| {
            add(&mut sum, worker.join().unwrap_or_else(|panic| resume_unwind(panic)));
            sum
        })
    });
    println!("{name}: {count} schedules");
    total
}

/// In turn, so that every transport meets every fault.
pub const fn transports_of(seed: u64) -> Transports {
    match seed % 3 {
        0 => Transports::LongPoll,
        1 => Transports::WebSocket,
        _ => Transports::Both,
    }
}

/// What may happen between two things that somebody does, by a number from 4 on: a tab dies, or the provider; a tab stands still; the disk gets slow
/// or quick. `counts` has appends, crashes and restarts.
pub async fn disturb(world: &mut World, client: usize, action: u64, counts: &mut [u32; 3]) {
    match action {
        4 => {
            world.crash(client);
            counts[1] += 1;
        }
        5 if world.provider.is_running() => {
            world.provider.kill().await;
            let down_ms = world.random.below(5_000);
            world.run_for(down_ms).await;
            world.provider.restart();
            counts[2] += 1;
        }
        6 => world.clients[client].frozen_until_ms = world.now_ms() + world.random.below(60_000),
        _ => world.weather.slow_disk_ms = world.random.below(2) * world.random.below(1_000),
    }
}

/// Says which schedule it was that failed.
struct Named<'a> {
    name: &'a str,
    seed: u64,
}

impl Drop for Named<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{}: schedule {} failed", self.name, self.seed);
        }
    }
}

fn add<const N: usize>(sum: &mut [u32; N], counts: [u32; N]) {
    sum.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
}
