//! A shutdown while the server is down.

use std::process::Stdio;
use std::time::Duration;

use futures_util::future::join_all;
use leasehold_testkit::{Direction, Relay, Replicated, Server, scale_timeout};
use rustix::process::Signal;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep};

use crate::support::{Output, client, leasehold, pid, read_until, send, through, wait_for_exit};

/// Exits with 3 on `TERM`, or when its standard input is closed.
const JOB: &str = "trap 'exit 3' TERM; echo started; read -r line; exit 3";

/// Longer than a closing client waits for a server without replicas.
const OUTAGE: Duration = Duration::from_secs(5);

async fn start(relay: &Relay, command: &mut Command) -> Child {
    let mut child = through(relay, command).args(["-c", JOB]).stdin(Stdio::piped()).spawn().unwrap();
    read_until(&mut child.stdout, "started\n").await;
    child
}

fn cut_off(relay: &Relay) {
    relay.refuse();
    relay.cut();
}

/// Sends `TERM`, and checks that the command exits well before its retries would end, which take 30 s.
async fn terminate(mut child: Child) -> Output {
    let _input = child.stdin.take();
    let signalled = Instant::now();
    send(pid(&child), Signal::TERM);
    let output = wait_for_exit(child).await;
    assert!(signalled.elapsed() < scale_timeout(Duration::from_secs(15)), "{output:?}");
    output
}

#[tokio::test]
async fn a_signal_ends_the_retries_and_keeps_the_result_of_the_job() {
    let check = async |options: &[&str], is_behind_proxy: bool| {
        let server = Server::dedicated().await;
        let relay = Relay::to(&server);
        let run = start(&relay, leasehold(&server, &["run", "a", "--summary-fd=1"]).args(options)).await;
        if is_behind_proxy {
            // The relay accepts each connection, and then closes it.
            server.kill().await;
        } else {
            cut_off(&relay);
        }
        let output = terminate(run).await;
        assert!(output.code == Some(3) && output.json_lines()[0]["lost"].is_null(), "{output:?}");
        assert!(output.err.contains("may stay taken") && !output.err.contains("lost"), "{output:?}");
        assert_eq!(output.err.contains("cannot record why"), !options.is_empty(), "{output:?}");
    };
    let runs =
        [&[][..], &["--once-per=366d"]].map(|options| [false, true].map(|proxy| check(options, proxy)));
    join_all(runs.into_iter().flatten()).await;
}

#[tokio::test]
async fn a_signal_after_the_job_has_failed_ends_the_retries() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let mut run = start(&relay, &mut leasehold(&server, &["run", "a", "--once-per=366d"])).await;
    cut_off(&relay);
    drop(run.stdin.take());
    read_until(&mut run.stderr, "exited with 3").await;
    assert_eq!(terminate(run).await.code, Some(3));
}

#[tokio::test]
async fn the_shutdown_of_cron_ends_the_retries() {
    let server = Server::start().await;
    for (name, grace, has_failed) in [("running", "0s", false), ("failed", "1h", true)] {
        let relay = Relay::to(&server);
        let mut command = leasehold(&server, &["cron", name, "* * * * * *", "--shutdown-grace", grace]);
        let mut cron = start(&relay, &mut command).await;
        cut_off(&relay);
        if has_failed {
            drop(cron.stdin.take());
            read_until(&mut cron.stderr, "exited with 3").await;
        }
        assert_eq!(terminate(cron).await.code, Some(0));
    }
}

#[tokio::test]
async fn a_slow_server_gets_the_failure_and_the_release_after_a_signal() {
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let mut command = leasehold(&server, &["run", "a", "--once-per=366d", "--timeout=10s"]);
    let run = start(&relay, &mut command).await;
    relay.delay(Direction::Both, Duration::from_millis(400));
    let output = terminate(run).await;
    assert!(output.code == Some(3) && !output.err.contains("lost"), "{output:?}");
    let lock = client(&server).await.lock("a").unwrap();
    assert!(lock.inspect().await.unwrap().is_free());
    assert_eq!(lock.job_status().await.unwrap().unwrap().last_failure().unwrap().exit_code(), Some(3));
}

/// Checks that `run` releases its lock after an outage that begins before the end of the job.
async fn assert_release_outlasts_outage(server: &Server, is_signalled: bool) {
    let relay = Relay::to(server);
    let mut run = start(&relay, &mut leasehold(server, &["run", "a"])).await;
    cut_off(&relay);
    if is_signalled {
        send(pid(&run), Signal::TERM);
    } else {
        drop(run.stdin.take());
        read_until(&mut run.stderr, "has not confirmed").await;
    }
    sleep(OUTAGE).await;
    relay.accept();
    let output = wait_for_exit(run).await;
    assert_eq!(output.code, Some(3), "{output:?}");
    assert!(client(server).await.lock("a").unwrap().inspect().await.unwrap().is_free(), "{output:?}");
}

#[tokio::test]
async fn without_a_signal_the_release_outlasts_an_outage() {
    assert_release_outlasts_outage(&Server::start().await, false).await;
}

#[tokio::test]
async fn with_a_replica_the_release_outlasts_an_outage_after_a_signal() {
    let Some(group) = Replicated::start(1).await else { return };
    assert_release_outlasts_outage(group.primary(), true).await;
}
