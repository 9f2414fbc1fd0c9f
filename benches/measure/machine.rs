//! Pins the server and the clients to separate cores, and measures this process's CPU and memory usage.

use std::num::NonZero;
use std::process::Command;
use std::time::{Duration, Instant};
use std::{fs, thread};

use leasehold_testkit::Server;
use rustix::system::uname;
use rustix::thread::{CpuSet, Pid, sched_setaffinity};
use rustix::time::{ClockId, clock_gettime};

use super::results::Results;

/// Starts a server on core 0, or uses the one from `--server`, and pins this process to core 1.
pub(crate) async fn start_server(results: &mut Results) -> Server {
    let server = start_pinned(Server::start()).await;
    server.version().clone_into(&mut results.server);
    if server.source() == "address" {
        eprintln!("warning: an external server is not pinned to a core, which can distort the results");
    }
    server
}

/// Runs `start` on core 0, then pins this process to core 1.
pub(crate) async fn start_pinned<T>(start: impl Future<Output = T>) -> T {
    // A child process inherits the CPU affinity.
    let pinned = pin(0);
    let started = start.await;
    if !(pinned && pin(1)) {
        eprintln!("warning: the server and the clients share cores, which can distort the results");
    }
    started
}

/// Records the date and the machine.
pub(crate) fn record_environment(results: &mut Results) {
    let date = Command::new("date").arg("+%F").output().map(|date| date.stdout).unwrap_or_default();
    String::from_utf8_lossy(&date).trim().clone_into(&mut results.date);
    let cpuinfo = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = cpuinfo.lines().find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    let model = model.map_or("an unknown processor", |(_, model)| model);
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    let kernel = uname();
    let (system, release) = (kernel.sysname().to_string_lossy(), kernel.release().to_string_lossy());
    results.machine = format!("{cores} cores of {model}, {system} {release}");
}

/// Moves every thread of this process to one core.
fn pin(core: usize) -> bool {
    let mut cpus = CpuSet::new();
    cpus.set(core);
    let Ok(threads) = fs::read_dir("/proc/self/task") else { return false };
    threads.flatten().all(|thread| {
        let id = thread.file_name().to_string_lossy().parse().ok().and_then(Pid::from_raw);
        id.is_some_and(|id| sched_setaffinity(Some(id), &cpus).is_ok())
    })
}

/// Returns the CPU time that this process has used.
fn cpu_time() -> Duration {
    let used = clock_gettime(ClockId::ProcessCPUTime);
    Duration::new(used.tv_sec.unsigned_abs(), u32::try_from(used.tv_nsec).unwrap_or(0))
}

/// Runs `work` and returns this process's CPU usage meanwhile, as a percentage of one core.
pub(crate) async fn cpu_percent(work: impl Future<Output = ()>) -> f64 {
    let (started, used) = (Instant::now(), cpu_time());
    work.await;
    cpu_time().saturating_sub(used).as_secs_f64() / started.elapsed().as_secs_f64() * 100.0
}

/// Returns this process's resident memory.
#[must_use]
pub(crate) fn resident_kib() -> u32 {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    line.and_then(|line| line.split_whitespace().next()?.parse().ok()).unwrap_or(0)
}
