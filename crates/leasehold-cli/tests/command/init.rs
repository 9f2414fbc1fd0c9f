//! The command as PID 1 of a container.

use leasehold_testkit::{Server, eventually};
use rustix::process::Signal;
use tokio::process::Child;

use crate::support::{
    TIMEOUT, children, client, execute, is_stopped, job_processes, pid, read_until, send, wait_for_exit,
    wrapper,
};

/// Runs a shell script as PID 1 of a new namespace. Returns `None` if the test must be skipped.
async fn container(server: &Server, own_proc: bool, script: &str) -> Option<Child> {
    let mut unshare = vec!["setsid", "unshare", "--map-root-user", "--pid", "--kill-child"];
    unshare.extend(own_proc.then_some("--mount-proc"));
    let probe = execute(wrapper(server, &unshare).arg("true")).await;
    if probe.code != Some(0) {
        let message = format!("cannot create a PID namespace with `unshare`: {}", probe.err.trim());
        leasehold_testkit::skip_missing(&message);
        return None;
    }
    Some(wrapper(server, &unshare).args(["sh", "-c", script]).spawn().unwrap())
}

#[tokio::test]
async fn reaps_orphans_while_waiting_and_while_running() {
    let server = Server::start().await;
    let guard = client(&server).await.lock("a").unwrap().acquire().await.unwrap();
    let script =
        r#"sleep 600 & sleep 600 & exec "$LEASEHOLD" run a -c '(sleep 0 &); echo started; exec sleep 600'"#;
    let Some(mut unshare) = container(&server, true, script).await else { return };
    read_until(&mut unshare.stderr, "waiting for a").await;
    let init = children(pid(&unshare))[0];
    let [first, second, watchdog] = children(init)[..] else { panic!("{:?}", children(init)) };
    send(first, Signal::KILL);
    eventually("the first is reaped", TIMEOUT, async || children(init) == [second, watchdog]).await;
    assert_eq!(guard.release().await.unwrap(), leasehold::Outcome::Released);
    read_until(&mut unshare.stdout, "started").await;
    send(second, Signal::KILL);
    eventually("the second is reaped", TIMEOUT, async || children(init) == [watchdog]).await;
    eventually("the job's orphan is reaped", TIMEOUT, async || children(watchdog).len() == 1).await;

    let job = children(watchdog)[0];
    send(init, Signal::TSTP);
    eventually("the job is stopped", TIMEOUT, async || is_stopped(job)).await;
    send(init, Signal::CONT);
    eventually("the job is resumed", TIMEOUT, async || !is_stopped(job)).await;
    // PID 1 cannot die of the signal.
    send(init, Signal::INT);
    assert_eq!(wait_for_exit(unshare).await.code, Some(130));
}

#[tokio::test]
async fn forwards_every_signal() {
    let server = Server::start().await;
    let signals =
        "HUP INT QUIT ABRT USR1 USR2 PIPE ALRM TERM CONT URG XCPU XFSZ VTALRM PROF WINCH IO PWR 34 37 64";
    let script = format!(
        r#"exec "$LEASEHOLD" run a -c 'for s in {signals}; do
            got=; trap "got=1" $s; kill -$s 1
            for i in $(seq 1000); do [ $got ] && break; sleep 0.02; done
            [ $got ] || exit; echo $s
        done'"#
    );
    let Some(unshare) = container(&server, true, &script).await else { return };
    let output = wait_for_exit(unshare).await;
    assert_eq!(output.out.lines().collect::<Vec<_>>().join(" "), signals, "{output:?}");
}

#[tokio::test]
async fn works_with_the_proc_of_an_outer_namespace() {
    let server = Server::start().await;
    let job = r#""$LEASEHOLD" check && echo $LOCK_HOLDER; setsid sleep 600 &"#;
    let script = format!(r#"exec "$LEASEHOLD" run a --linger 100ms -c '{job}'"#);
    let Some(unshare) = container(&server, false, &script).await else { return };
    let output = wait_for_exit(unshare).await;
    assert!(output.code == Some(0) && !output.out.is_empty(), "{output:?}");
    assert!(job_processes(output.out.trim()).is_empty());
}

#[tokio::test]
async fn cron_reaps_orphans_and_stops_on_term() {
    let server = Server::start().await;
    let script = r#"sleep 600 & exec "$LEASEHOLD" cron a '* * * * * *' -c 'echo ran'"#;
    let Some(mut unshare) = container(&server, true, script).await else { return };
    read_until(&mut unshare.stdout, "ran\nran\n").await;
    let init = children(pid(&unshare))[0];
    let orphan = children(init)[0];
    send(orphan, Signal::KILL);
    eventually("the orphan is reaped", TIMEOUT, async || !children(init).contains(&orphan)).await;
    send(init, Signal::TERM);
    assert_eq!(wait_for_exit(unshare).await.code, Some(0));
}

#[tokio::test]
async fn cron_leaves_no_process_to_a_first_process_that_does_not_reap() {
    let server = Server::start().await;
    let script = r#""$LEASEHOLD" cron a '* * * * * *' -c 'echo ran' & exec sleep 600"#;
    let Some(mut unshare) = container(&server, true, script).await else { return };
    // Each worker has exited before the next one starts.
    read_until(&mut unshare.stdout, "ran\nran\nran\n").await;
    let init = children(pid(&unshare))[0];
    assert_eq!(children(init).len(), 1, "only cron is a child of the first process");
}
