//! Signals while waiting and while running must leave no process, queue entry or lock behind.

use std::os::unix::process::ExitStatusExt as _;
use std::process::Stdio;

use leasehold::Outcome;
use leasehold_testkit::{Server, eventually, scale_timeout};
use rustix::process::Signal;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Child;

use crate::support::{
    STUBBORN_JOB, STUBBORN_JOB_PROCESSES, TIMEOUT, children, client, job_processes, leasehold, pid,
    read_until, send, start_stubborn_job, temp_dir, wait_for_exit, wait_for_owner, wait_for_processes,
    wrapper,
};

const ALL: [Signal; 11] = [
    Signal::HUP,
    Signal::INT,
    Signal::QUIT,
    Signal::TERM,
    Signal::USR1,
    Signal::USR2,
    Signal::ALARM,
    Signal::VTALARM,
    Signal::PROF,
    Signal::IO,
    Signal::POWER,
];

/// Checks that the command dies of `INT`, and exits with 128 + N for any other signal.
async fn assert_ended_by(mut run: Child, signal: Signal) {
    let status = tokio::time::timeout(scale_timeout(TIMEOUT), run.wait()).await.unwrap().unwrap();
    let number = signal.as_raw();
    let expected = if signal == Signal::INT { (None, Some(number)) } else { (Some(128 + number), None) };
    assert_eq!((status.code(), status.signal()), expected, "{signal:?}");
}

#[tokio::test]
async fn each_signal_terminates_the_process_tree_and_releases_the_lock() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let mut runs = Vec::new();
    for signal in ALL {
        let name = format!("run-{}", signal.as_raw());
        // The main process exits on the signal. Its descendants ignore it.
        let job = format!("sh -c '{STUBBORN_JOB}' & sleep 600 & wait");
        let run =
            leasehold(&server, &["run", &name, "--linger", "0s", "-k", "200ms", "-c", &job]).spawn().unwrap();
        runs.push((signal, client.lock(&name).unwrap(), run));
    }
    let mut owners = Vec::new();
    for (signal, lock, run) in &runs {
        let owner = wait_for_owner(lock).await;
        wait_for_processes(&owner, STUBBORN_JOB_PROCESSES + 2).await;
        send(pid(run), *signal);
        owners.push(owner);
    }
    for ((signal, lock, run), owner) in runs.into_iter().zip(owners) {
        assert_ended_by(run, signal).await;
        assert!(job_processes(&owner).is_empty(), "{signal:?}");
        assert!(lock.inspect().await.unwrap().is_free(), "{signal:?}");
    }
}

#[tokio::test]
async fn each_signal_interrupts_waiting_and_leaves_the_queue() {
    let server = Server::dedicated().await;
    let lock = client(&server).await.lock("a").unwrap();
    let guard = lock.acquire().await.unwrap();
    let waiters = async || lock.inspect().await.unwrap().held().unwrap().waiters();
    let mut runs = Vec::new();
    for signal in ALL {
        let run = leasehold(&server, &["run", "a", "--", "touch", "/nonexistent/it/ran"]).spawn().unwrap();
        runs.push((signal, run));
    }
    for (signal, run) in &mut runs {
        let message = read_until(&mut run.stderr, "\n").await;
        assert!(message.contains("waiting for a: held by process "), "{signal:?}: {message}");
        assert!(message.contains(" in the queue"), "{signal:?}: {message}");
    }
    assert_eq!(waiters().await, ALL.len() as u64);
    for (signal, run) in &runs {
        send(pid(run), *signal);
    }
    for (signal, run) in runs {
        assert_ended_by(run, signal).await;
    }
    assert_eq!(waiters().await, 0);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn killing_either_process_kills_the_job_and_releases_the_lock() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    for (name, watchdog) in [("supervisor", false), ("watchdog", true)] {
        let lock = client.lock(name).unwrap();
        let (run, owner) = start_stubborn_job(&mut leasehold(&server, &["run", name, "-k", "200ms"])).await;
        let victim = if watchdog { children(pid(&run))[0] } else { pid(&run) };
        send(victim, Signal::KILL);
        let output = wait_for_exit(run).await;
        assert_eq!(output.code, watchdog.then_some(137), "{output:?}");
        eventually("the job is dead", TIMEOUT, async || job_processes(&owner).is_empty()).await;
        // The timeout is shorter than the lease, so this must be a release.
        eventually("the lock is free", TIMEOUT, async || lock.inspect().await.unwrap().is_free()).await;
    }
}

/// `timeout -k` does this: it sends `TERM`, then `KILL` while the job is still terminating.
#[tokio::test]
async fn lock_is_released_if_the_supervisor_is_killed_during_termination() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let leaves_children = format!("sh -c '{STUBBORN_JOB}' & sleep 600 & wait");
    let check = async |name, options: &[&str], job, expected| {
        let lock = client.lock(name).unwrap();
        let mut arguments = vec!["run", name, "--linger", "1ms", "-k", "2s", "-c", job];
        arguments.extend(options);
        let mut run = leasehold(&server, &arguments).spawn().unwrap();
        if options.is_empty() {
            wait_for_processes(&wait_for_owner(&lock).await, STUBBORN_JOB_PROCESSES + 2).await;
            send(pid(&run), Signal::TERM);
        }
        read_until(&mut run.stderr, expected).await;
        send(pid(&run), Signal::KILL);
        eventually("the lock is free", TIMEOUT, async || lock.inspect().await.unwrap().is_free()).await;
    };
    tokio::join!(
        check("signalled", &[], &*leaves_children, "left processes behind"),
        check("long", &["--max-hold", "1s"], STUBBORN_JOB, "for the --max-hold time")
    );
}

/// `kill -9 %1` kills both at once if the job is in the caller's process group.
#[tokio::test]
async fn lock_is_released_if_the_supervisor_is_killed_with_the_job() {
    let server = Server::dedicated().await;
    let lock = client(&server).await.lock("a").unwrap();
    let run = leasehold(&server, &["run", "a", "sleep", "600"]).spawn().unwrap();
    let owner = wait_for_owner(&lock).await;
    wait_for_processes(&owner, 1).await;
    // Stop the supervisor, so that the job exits first.
    send(pid(&run), Signal::STOP);
    let watchdog = children(pid(&run))[0];
    send(children(watchdog)[0], Signal::KILL);
    eventually("the job is reaped", TIMEOUT, async || children(watchdog).is_empty()).await;
    send(pid(&run), Signal::KILL);
    eventually("the lock is free", TIMEOUT, async || lock.inspect().await.unwrap().is_free()).await;
}

/// Runs the command in a terminal without a shell, like `ssh -t host leasehold run …`. Standard input acts as
/// the keyboard.
fn in_terminal(server: &Server, arguments: &str) -> Child {
    let line = format!("exec \"$LEASEHOLD\" {arguments}");
    let mut script = wrapper(server, &["script", "-qec", &line, "/dev/null"]);
    script.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap()
}

/// `timeout` leaves the foreground process group, so `^C` reaches only the supervisor.
#[tokio::test]
async fn ctrl_c_reaches_a_job_outside_the_foreground_group() {
    let server = Server::dedicated().await;
    let lock = client(&server).await.lock("a").unwrap();
    let mut script = in_terminal(&server, "run a timeout 600 sleep 600");
    let owner = wait_for_owner(&lock).await;
    wait_for_processes(&owner, 2).await;
    script.stdin.as_mut().unwrap().write_all(b"\x03").await.unwrap();
    eventually("the job is dead", TIMEOUT, async || job_processes(&owner).is_empty()).await;
    eventually("the lock is free", TIMEOUT, async || lock.inspect().await.unwrap().is_free()).await;
}

/// Without a shell, nothing could resume the stopped processes.
#[tokio::test]
async fn ctrl_z_is_undone_without_a_shell() {
    let server = Server::dedicated().await;
    let lock = client(&server).await.lock("a").unwrap();
    let resumed = temp_dir("woken").join("woken");
    let job = format!("trap \"touch {}\" CONT; while :; do sleep 0.1; done", resumed.display());
    let mut script = in_terminal(&server, &format!("run a -c '{job}'"));
    let owner = wait_for_owner(&lock).await;
    wait_for_processes(&owner, 2).await;
    let keys = script.stdin.as_mut().unwrap();
    keys.write_all(b"\x1a").await.unwrap();
    eventually("the job is resumed", TIMEOUT, async || resumed.exists()).await;
    keys.write_all(b"\x03").await.unwrap();
    eventually("the job is dead", TIMEOUT, async || job_processes(&owner).is_empty()).await;
}

/// The kernel sends `HUP` only to the session leader.
#[tokio::test]
async fn closing_the_terminal_terminates_the_job() {
    let server = Server::dedicated().await;
    let lock = client(&server).await.lock("a").unwrap();
    let script = in_terminal(&server, "run a sleep 600");
    let owner = wait_for_owner(&lock).await;
    wait_for_processes(&owner, 1).await;
    send(pid(&script), Signal::KILL);
    eventually("the job is dead", TIMEOUT, async || job_processes(&owner).is_empty()).await;
    eventually("the lock is free", TIMEOUT, async || lock.inspect().await.unwrap().is_free()).await;
}

/// The job runs longer than the lease, so it succeeds only if renewals reach the watchdog.
#[tokio::test]
async fn stream_of_signals_does_not_delay_renewal_reports() {
    let server = Server::start().await;
    let job = "trap '' USR1; echo started; sleep 7; exit 5";
    let mut run = leasehold(&server, &["run", "a", "--ttl", "6s", "-k", "100ms", "-c", job]).spawn().unwrap();
    read_until(&mut run.stdout, "started").await;
    eventually("the job ends", TIMEOUT, async || {
        send(pid(&run), Signal::USR1);
        run.try_wait().unwrap().is_some()
    })
    .await;
    let output = wait_for_exit(run).await;
    assert_eq!(output.code, Some(5), "{output:?}");
}

#[tokio::test]
async fn signal_ignored_by_the_caller_stays_ignored() {
    let server = Server::start().await;
    let script =
        r#"trap '' HUP; exec setsid "$LEASEHOLD" run a -c 'echo started; cat; kill -HUP $$; exit 5'"#;
    let mut run = wrapper(&server, &["sh", "-c", script]).stdin(Stdio::piped()).spawn().unwrap();
    read_until(&mut run.stdout, "started\n").await;
    send(pid(&run), Signal::HUP);
    assert_eq!(wait_for_exit(run).await.code, Some(5));
}

/// The job fills the standard error pipe, and the test never reads it.
#[tokio::test]
async fn lost_lock_terminates_the_job_when_stderr_is_blocked() {
    let server = Server::dedicated().await;
    let lock = client(&server).await.lock("a").unwrap();
    let job = "head -c 65536 /dev/zero >&2; exec sleep 600";
    let _run = leasehold(&server, &["run", "a", "--ttl", "1h", "-c", job]).spawn().unwrap();
    let owner = wait_for_owner(&lock).await;
    wait_for_processes(&owner, 1).await;
    eventually("the pipe is full", TIMEOUT, async || {
        job_processes(&owner).iter().any(|pid| {
            std::fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name.trim() == "sleep")
        })
    })
    .await;
    let seen = lock.inspect().await.unwrap();
    assert_eq!(lock.force_release(&seen).await.unwrap(), leasehold::Evicted::Freed);
    eventually("the job is dead", TIMEOUT, async || job_processes(&owner).is_empty()).await;
}

#[tokio::test]
async fn release_is_retried_while_the_server_is_unresponsive() {
    let server = Server::dedicated().await;
    let lock = client(&server).await.lock("away").unwrap();
    let mut command = leasehold(&server, &["run", "away", "--ttl", "1h", "cat"]);
    let mut run = command.env_remove("LEASEHOLD_TIMEOUT").stdin(Stdio::piped()).spawn().unwrap();
    wait_for_processes(&wait_for_owner(&lock).await, 1).await;
    server.pause().await;
    drop(run.stdin.take());
    read_until(&mut run.stderr, "has not confirmed").await;
    server.resume().await;
    assert_eq!(wait_for_exit(run).await.code, Some(0));
    assert!(lock.inspect().await.unwrap().is_free());
}
