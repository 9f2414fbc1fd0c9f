//! Starts the server, describes the machine and the commit, and measures a process's CPU and memory usage.

use std::num::NonZero;
use std::process::Command;
use std::time::Duration;
use std::{fs, thread};

use leasehold_testkit::Server;
use rustix::system::uname;
use rustix::time::{ClockId, clock_gettime};

use super::failure::Failure;
use super::results::Results;

/// Starts a server, or uses the one from `--server`.
pub(crate) async fn start_server(results: &mut Results) -> Server {
    let server = Server::start().await;
    server.version().clone_into(&mut results.server);
    server
}

/// Returns the number and model of the processors, and the kernel.
pub(crate) fn describe_machine() -> String {
    let cpuinfo = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = cpuinfo.lines().find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    let model = model.map_or("an unknown processor", |(_, model)| model);
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    let kernel = uname();
    let system = kernel.sysname().to_string_lossy();
    let release = kernel.release().to_string_lossy();
    let release = release.split('-').next().unwrap_or_default();
    format!("{cores} cores of {model}, {system} {release}")
}

/// Returns the abbreviated hash of the commit that is checked out. It ends in `-dirty` if a tracked file has changed.
pub(crate) fn describe_commit() -> String {
    let mut git = Command::new("git");
    git.args(["describe", "--always", "--dirty", "--exclude=*"]).current_dir(env!("CARGO_MANIFEST_DIR"));
    match git.output() {
        Ok(output) if output.status.success() => String::from_utf8_lossy(&output.stdout).trim().to_owned(),
        _ => "unknown".to_owned(),
    }
}

/// Returns the CPU time that this process has used, in seconds.
pub(crate) fn cpu_time() -> f64 {
    Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default().as_secs_f64()
}

/// Returns the CPU time that a running process has used, in seconds and in steps of 10 ms. It is NaN if unknown.
pub(crate) fn process_cpu_time(process: u32) -> f64 {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default();
    // The program's name may contain spaces. The user and system times are the 12th and 13th fields after it.
    let Some((_, fields)) = stat.rsplit_once(") ") else { return f64::NAN };
    fields.split(' ').skip(11).take(2).map(|ticks| ticks.parse().unwrap_or(f64::NAN)).sum::<f64>() / 100.0
}

/// Returns the CPU time that the main thread of a process has used, in seconds. It is exact while the thread is not
/// running.
pub(crate) fn main_thread_cpu_time(process: u32) -> Result<f64, Failure> {
    let file = format!("/proc/{process}/schedstat");
    let text = fs::read_to_string(&file).map_err(|error| format!("cannot read {file}: {error}"))?;
    Ok(Duration::from_nanos(text.split(' ').next().unwrap_or_default().parse()?).as_secs_f64())
}

/// Returns this process's resident memory, in bytes.
pub(crate) fn resident_bytes() -> f64 {
    status_bytes("self", "VmRSS:")
}

/// Returns the most resident memory that a running process has had, in bytes.
pub(crate) fn peak_resident_bytes(process: u32) -> f64 {
    status_bytes(&process.to_string(), "VmHWM:")
}

fn status_bytes(process: &str, field: &str) -> f64 {
    let status = fs::read_to_string(format!("/proc/{process}/status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix(field));
    line.and_then(|line| line.split_whitespace().next()?.parse().ok()).unwrap_or(0.0) * 1_024.0
}

/// Waits, for about two seconds at most, until no other thread is running. A JVM keeps compiling after its round, which
/// would take a core from the next library.
pub(crate) async fn until_idle() {
    let mut idle_samples = 0;
    for _ in 0..400 {
        // The fourth field is `running/all`, and counts this thread.
        let load = fs::read_to_string("/proc/loadavg").unwrap_or_default();
        let is_idle = load.split(' ').nth(3).is_none_or(|threads| threads.starts_with("1/"));
        idle_samples = if is_idle { idle_samples + 1 } else { 0 };
        if idle_samples == 3 {
            return;
        }
        tokio::time::sleep(Duration::from_millis(4)).await;
    }
}
