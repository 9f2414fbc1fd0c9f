//! A job never outlives its lease. Each case injects a fault and checks that the job is dead by the time
//! another client acquires the lock.

use std::path::PathBuf;
use std::process::Stdio;

use futures_util::future::join_all;
use leasehold_testkit::{Direction, Relay, Server, eventually};
use rustix::process::Signal;
use tokio::process::Command;

use crate::support::{
    TIMEOUT, children, client, execute, job_processes, leasehold, pid, send, start_stubborn_job, temp_dir,
    through, wait_for_exit, wait_for_owner, wait_for_processes,
};

/// The job is killed 1.2 s (a tenth plus a fiftieth of this lease) before expiry, which is more than the
/// scheduling delay on a busy machine.
const LEASE: &str = "10s";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    UnreachableServer,
    StoppedSupervisor,
    /// `^Z`, and `fg` after the lease has expired.
    Suspended,
    StoppedWatchdogAndUnreachableServer,
    /// A suspend and a clock change, during which only `CLOCK_BOOTTIME` keeps running.
    FrozenAndJumpingClocks,
}

async fn check(fault: Fault, options: &[&str]) {
    let server = Server::start().await;
    let client = client(&server).await;
    let relay = Relay::to(&server);
    let mut command = leasehold(&server, &["run", "a", "--ttl", LEASE, "-k", "500ms"]);
    if fault == Fault::FrozenAndJumpingClocks {
        command.env("LD_PRELOAD", build_clocks().await);
    }
    let (run, owner) = start_stubborn_job(through(&relay, command.args(options))).await;
    match fault {
        Fault::UnreachableServer => relay.pause(Direction::Both),
        Fault::StoppedSupervisor => send(pid(&run), Signal::STOP),
        Fault::Suspended => send(pid(&run), Signal::TSTP),
        Fault::StoppedWatchdogAndUnreachableServer => {
            relay.pause(Direction::Both);
            send(children(pid(&run))[0], Signal::STOP);
        }
        Fault::FrozenAndJumpingClocks => {}
    }
    let next = match options {
        [] => client.lock("a").unwrap().max_wait(TIMEOUT).acquire().await,
        ["--shared"] => client.rw_lock("a").unwrap().max_wait(TIMEOUT).write().await,
        _ => client.semaphore("a", 1).unwrap().max_wait(TIMEOUT).acquire().await,
    };
    let guard = next.unwrap();
    let case = format!("{fault:?} {options:?}");
    assert_eq!(job_processes(&owner), [0; 0], "{case}: the job runs after the lock changed hands");
    // Otherwise the command keeps trying to release the lock.
    relay.resume();
    if matches!(fault, Fault::StoppedSupervisor | Fault::Suspended) {
        send(pid(&run), Signal::CONT);
    }
    let output = wait_for_exit(run).await;
    assert!(guard.is_held(), "{case}: the new holder lost the lock");
    assert_eq!(output.code, Some(74), "{case}: {output:?}");
    if fault == Fault::UnreachableServer {
        assert!(output.err.contains("a could not be renewed in time"), "{output:?}");
    }
}

#[tokio::test]
async fn job_is_dead_before_its_lease_expires() {
    let cases: [(_, &[&str]); 7] = [
        (Fault::UnreachableServer, &[]),
        (Fault::StoppedSupervisor, &[]),
        (Fault::StoppedSupervisor, &["--shared"]),
        (Fault::StoppedSupervisor, &["--permits", "1"]),
        (Fault::Suspended, &[]),
        (Fault::StoppedWatchdogAndUnreachableServer, &[]),
        (Fault::FrozenAndJumpingClocks, &[]),
    ];
    join_all(cases.into_iter().map(|(fault, options)| check(fault, options))).await;
}

async fn build_clocks() -> PathBuf {
    let dir = temp_dir("clocks");
    std::fs::write(dir.join("clocks.c"), CLOCKS).unwrap();
    let arguments = ["-shared", "-fPIC", "-O1", "-o", "clocks.so", "clocks.c"];
    let output = execute(Command::new("cc").args(arguments).current_dir(&dir)).await;
    assert_eq!(output.code, Some(0), "{output:?}");
    dir.join("clocks.so")
}

const CLOCKS: &str = r"
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* The monotonic clock freezes after a second. The wall clock alternates between a day ahead and a day behind. */
int clock_gettime(clockid_t clock, struct timespec *at) {
    static struct timespec start;
    static int calls;
    int result = syscall(SYS_clock_gettime, clock, at);
    if (clock == CLOCK_MONOTONIC) {
        if (!start.tv_sec) start = *at;
        if (at->tv_sec > start.tv_sec + 1) { at->tv_sec = start.tv_sec + 1; at->tv_nsec = start.tv_nsec; }
    } else if (clock == CLOCK_REALTIME) {
        at->tv_sec += ++calls % 2 ? 86400 : -86400;
    }
    return result;
}
";

#[tokio::test]
async fn job_survives_a_short_suspension() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    // The job must not spawn processes. A shell that is stopped while it spawns one waits for that child, and
    // does not show as stopped.
    let mut command = leasehold(&server, &["run", "a", "-c", "read -r line; exit 6"]);
    let run = command.stdin(Stdio::piped()).spawn().unwrap();
    let owner = wait_for_owner(&lock).await;
    wait_for_processes(&owner, 1).await;
    send(pid(&run), Signal::TSTP);
    let is_stopped = |pid: i32| {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        stat.rsplit_once(") ").is_some_and(|(_, rest)| rest.starts_with('T'))
    };
    eventually("all processes are stopped", TIMEOUT, async || {
        job_processes(&owner).into_iter().chain([pid(&run).as_raw_nonzero().get()]).all(is_stopped)
    })
    .await;
    send(pid(&run), Signal::CONT);
    assert_eq!(wait_for_exit(run).await.code, Some(6));
}
