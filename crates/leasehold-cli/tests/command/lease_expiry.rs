//! A job never outlives its lease. Each test injects a fault and checks that the job is dead by the time
//! another client acquires the lock.

use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::{Direction, Relay, Server, eventually};
use rustix::process::Signal;
use tokio::process::Child;

use crate::support::{
    Output, STUBBORN_JOB, STUBBORN_JOB_PROCESSES, TIMEOUT, children, client, job_processes, leasehold, pid,
    send, temp_dir, wait_for_exit, wait_for_owner, wait_for_processes,
};

/// The job is killed 1.2 s (a tenth plus a fiftieth of this lease) before expiry, which is more than the
/// scheduling delay on a busy machine.
const LEASE: &str = "10s";

const OPTIONS: [&str; 6] = ["--ttl", LEASE, "-k", "500ms", "-c", STUBBORN_JOB];

fn spawn_run(server: &Server, name: &str) -> Child {
    let mut arguments = vec!["run", name];
    arguments.extend(OPTIONS);
    leasehold(server, &arguments).spawn().unwrap()
}

/// Queues a waiter, injects the fault once the whole job runs, and asserts that the job is dead when the
/// waiter acquires the lock. Returns the command's output.
async fn assert_job_dies_before_takeover(
    client: &Client,
    name: &str,
    run: Child,
    inject_fault: impl FnOnce(&Child),
    clear_fault: impl FnOnce(&Child),
) -> Output {
    let lock = client.lock(name).unwrap();
    let owner = wait_for_owner(&lock).await;
    wait_for_processes(&owner, STUBBORN_JOB_PROCESSES).await;
    let waiter = tokio::spawn({
        // The waiter can only acquire the lock when the lease expires.
        let lock = lock.clone();
        let owner = owner.clone();
        async move {
            let guard = lock.max_wait(TIMEOUT).acquire().await.expect("the waiter acquires the lock");
            (job_processes(&owner), guard)
        }
    });
    eventually("the waiter is queued", TIMEOUT, async || {
        lock.inspect().await.unwrap().held().is_some_and(|hold| hold.waiters() == 1)
    })
    .await;
    inject_fault(&run);
    let (survivors, guard) = waiter.await.unwrap();
    assert!(survivors.is_empty(), "{name}: {survivors:?} still run after the lock changed hands");
    clear_fault(&run);
    let output = wait_for_exit(run).await;
    assert!(guard.is_held(), "{name}: the new holder lost the lock");
    assert_eq!(output.code, Some(74), "{name}: {output:?}");
    output
}

#[tokio::test]
async fn job_dies_when_the_server_is_unreachable() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let relay = Relay::to(&server);
    let mut arguments = vec!["run", "a"];
    arguments.extend(OPTIONS);
    let run = leasehold(&server, &arguments).env("REDIS_URL", relay.url()).spawn().unwrap();
    let output =
        assert_job_dies_before_takeover(&client, "a", run, |_| relay.pause(Direction::Both), |_| ()).await;
    assert!(output.err.contains("a could not be renewed in time"), "{output:?}");
}

#[tokio::test]
async fn job_dies_when_the_supervisor_is_stopped() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let run = spawn_run(&server, "a");
    assert_job_dies_before_takeover(
        &client,
        "a",
        run,
        |run| send(pid(run), Signal::STOP),
        |run| send(pid(run), Signal::CONT),
    )
    .await;
}

/// Simulates `^Z`, then `fg` after the lease has expired.
#[tokio::test]
async fn job_dies_when_suspended_past_the_lease() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let run = spawn_run(&server, "a");
    assert_job_dies_before_takeover(
        &client,
        "a",
        run,
        |run| send(pid(run), Signal::TSTP),
        |run| send(pid(run), Signal::CONT),
    )
    .await;
}

#[tokio::test]
async fn job_dies_when_the_watchdog_is_stopped_and_the_server_is_unreachable() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let relay = Relay::to(&server);
    let mut arguments = vec!["run", "a"];
    arguments.extend(OPTIONS);
    let run = leasehold(&server, &arguments).env("REDIS_URL", relay.url()).spawn().unwrap();
    let inject_fault = |run: &Child| {
        relay.pause(Direction::Both);
        send(children(pid(run))[0], Signal::STOP);
    };
    assert_job_dies_before_takeover(&client, "a", run, inject_fault, |_| ()).await;
}

/// Simulates a suspend and a clock change: `CLOCK_MONOTONIC` freezes and the wall clock jumps, while
/// `CLOCK_BOOTTIME` keeps running.
#[tokio::test]
async fn job_dies_when_clocks_freeze_and_jump() {
    let dir = temp_dir("clocks");
    let (source, library) = (dir.join("clocks.c"), dir.join("clocks.so"));
    std::fs::write(&source, CLOCKS).unwrap();
    let compiled = std::process::Command::new("cc")
        .args(["-shared", "-fPIC", "-O1", "-o"])
        .args([&library, &source])
        .status();
    assert!(compiled.unwrap().success());
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let mut arguments = vec!["run", "a"];
    arguments.extend(OPTIONS);
    let run = leasehold(&server, &arguments).env("LD_PRELOAD", &library).spawn().unwrap();
    assert_job_dies_before_takeover(&client, "a", run, |_| (), |_| ()).await;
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
    let trigger = temp_dir("short-stop").join("go");
    assert!(std::process::Command::new("mkfifo").arg(&trigger).status().unwrap().success());
    let job = format!("read -r word < {}; exit 6", trigger.display());
    let run = leasehold(&server, &["run", "a", "-c", &job]).spawn().unwrap();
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
    tokio::time::sleep(Duration::from_millis(100)).await;
    send(pid(&run), Signal::CONT);
    tokio::fs::write(trigger, "go\n").await.unwrap();
    assert_eq!(wait_for_exit(run).await.code, Some(6));
}
