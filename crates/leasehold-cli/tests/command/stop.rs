//! `stop`, and `force-release` of a shared hold.

use std::process::Stdio;
use std::time::Duration;

use leasehold_testkit::{Server, eventually};
use serde_json::json;
use tokio::process::Child;

use crate::support::{Output, client, execute, leasehold, read_until, temp_dir, wait_for_exit};

/// A holder that misses the notice of a request gets it with its next renewal. With this lease, that is within a test's
/// wait of a minute, and the expiry is not.
const LEASE: &str = "100s";

/// A job that exits with 0 on `TERM`, after it has run `clean_up`.
fn job(clean_up: &str) -> String {
    format!("trap '{clean_up}; exit 0' TERM; echo $LOCK_FENCE_TOKEN; while :; do sleep 0.1; done")
}

/// Starts a job on the lock `a`, and returns it with its token.
async fn start(server: &Server, options: &[&str], job: &str) -> (Child, String) {
    let mut command = leasehold(server, &["run", "a", "-c", job]);
    let mut run = command.args(options).env("LEASEHOLD_TTL", LEASE).spawn().unwrap();
    let token = read_until(&mut run.stdout, "\n").await.trim().to_owned();
    // A request that is made while the holder subscribes reaches it only with its next renewal. Redis 6 has no tracking,
    // so there the holder does not subscribe.
    let mut admin = server.admin().await;
    eventually("the holder has subscribed", Duration::from_secs(60), async || {
        server.version_number() < (7, 0)
            || admin.call(&["CLIENT", "LIST", "TYPE", "pubsub"]).await.text().contains("id=")
    })
    .await;
    (run, token)
}

async fn expect(server: &Server, arguments: &[&str], code: i32) -> Output {
    let output = execute(&mut leasehold(server, arguments)).await;
    assert_eq!(output.code, Some(code), "{arguments:?}: {output:?}");
    output
}

#[tokio::test]
async fn waiting_job_starts_after_a_clean_up_of_several_leases() {
    let server = Server::start().await;
    let done = temp_dir("stop-clean-up").join("done").display().to_string();
    let options = ["--ttl", "5s", "-k", "100ms", "--summary-fd", "1"];
    let (first, token) = start(&server, &options, &job(&format!("sleep 10; touch {done}"))).await;
    let mut second =
        leasehold(&server, &["run", "a", "--label", "next", "test", "-e", &done]).spawn().unwrap();
    read_until(&mut second.stderr, "waiting for a").await;

    let reason = "deploy \u{1b}[2J";
    let early =
        expect(&server, &["stop", "a", "--if-token", &token, "--reason", reason, "--wait=100ms"], 75).await;
    assert!(early.err.contains("still held"), "{early:?}");
    let shown = expect(&server, &["show", "a"], 0).await.out;
    assert!(
        shown.contains("requested: deploy") && shown.contains("next") && !shown.contains('\u{1b}'),
        "{shown}"
    );
    let shown = expect(&server, &["show", "a", "--json"], 0).await.json_lines().remove(0);
    assert_eq!((&shown["stop_reason"], &shown["queue"][0]["label"]), (&json!(reason), &json!("next")));
    expect(&server, &["stop", "a", "--if-token", &token, "--wait=1m"], 0).await;

    assert_eq!(wait_for_exit(second).await.code, Some(0), "the second job ran during the clean-up");
    let first = wait_for_exit(first).await;
    assert_eq!((first.code, &first.json_lines()[0]["stop_reason"]), (Some(143), &json!(reason)));
    assert!(first.err.contains("deploy") && !first.err.contains('\u{1b}'), "{first:?}");
}

#[tokio::test]
async fn stopped_job_has_failed_even_if_it_exits_with_0() {
    let server = Server::start().await;
    let (run, _) = start(&server, &["--slot", "monday", "--retention=1d"], &job("true")).await;
    expect(&server, &["stop", "a", "--reason", "maintenance", "--wait=1m"], 0).await;
    assert_eq!(wait_for_exit(run).await.code, Some(143));
    let status = client(&server).await.lock("a").unwrap().job_status().await.unwrap().unwrap();
    assert!(status.last_failure().unwrap().error().unwrap().contains("maintenance"), "{status:?}");
}

/// Kubernetes starts the same line again when a job has failed.
#[tokio::test]
async fn stopped_run_is_repeated_only_on_request() {
    for slot in [["--slot=monday", "--retention=1d"], ["--cron=@yearly", "--tz=UTC"], ["--once-per", "8000h"]]
    {
        let [slot, detail] = slot;
        let server = Server::start().await;
        let (run, _) = start(&server, &[slot, detail, "--attempts=3"], &job("true")).await;
        let paused = expect(&server, &["pause", "a"], 0).await;
        assert!(paused.err.contains("is in progress and continues; `leasehold stop a`"), "{paused:?}");
        let stopped = expect(&server, &["stop", "a", "--wait=1m"], 0).await;
        for fact in ["is not retried", "`leasehold retry a`", "has finished"] {
            assert!(stopped.err.contains(fact), "{stopped:?}");
        }
        wait_for_exit(run).await;
        expect(&server, &["resume", "a"], 0).await;

        let again = expect(&server, &["run", "a", slot, detail, "--attempts=3", "echo", "again"], 76).await;
        assert!(again.out.is_empty() && again.err.contains("so it is not repeated"), "{again:?}");
        expect(&server, &["retry", "a"], 0).await;
        assert_eq!(expect(&server, &["run", "a", slot, detail, "echo", "again"], 0).await.out, "again\n");
        assert_eq!(
            expect(&server, &["run", "a", slot, detail, "--force", "echo", "forced"], 0).await.out,
            "forced\n"
        );
    }
}

#[tokio::test]
async fn job_behind_a_shell_cleans_up_for_longer_than_linger() {
    let server = Server::start().await;
    let wrapped = format!("({}); true", job("sleep 1; echo cleaned"));
    let (run, _) = start(&server, &["--linger", "100ms", "-k", "100ms"], &wrapped).await;
    expect(&server, &["stop", "a"], 0).await;
    let output = wait_for_exit(run).await;
    assert_eq!((output.code, output.out.as_str()), (Some(143), "cleaned\n"), "{output:?}");
}

#[tokio::test]
async fn success_stands_if_only_leftover_processes_are_stopped() {
    let server = Server::start().await;
    let (mut run, _) =
        start(&server, &["--slot", "monday", "--retention=1d", "--linger", "10m"], "echo; sleep 600 &").await;
    read_until(&mut run.stderr, "the job has exited").await;
    expect(&server, &["stop", "a"], 0).await;
    assert_eq!(wait_for_exit(run).await.code, Some(0));
    assert_eq!(
        expect(&server, &["run", "a", "--slot", "monday", "--retention=1d", "echo", "again"], 0).await.out,
        ""
    );
}

#[tokio::test]
async fn refusals_name_their_cause() {
    let server = Server::start().await;
    assert!(expect(&server, &["stop", "a"], 1).await.err.contains("a is free"));
    let guard = client(&server).await.lock("a").unwrap().acquire().await.unwrap();
    assert!(expect(&server, &["stop", "a", "--if-token", "7"], 1).await.err.contains("not 7"));
    assert!(expect(&server, &["stop", "a", "--reason", &"x".repeat(257)], 64).await.err.contains("256"));
    guard.confirm().await.unwrap();
    assert!(!guard.is_stop_requested());

    server.admin().await.call(&["SET", &format!("{}b", server.prefix()), "theirs"]).await;
    let error = expect(&server, &["stop", "b"], 73).await.err;
    assert!(error.contains("cannot be asked") && error.contains("check the name and the prefix"), "{error}");
}

#[tokio::test]
async fn one_of_several_holders_is_stopped_or_released() {
    for options in [&["--shared"][..], &["--permits", "3"], &["--one-of", "3"]] {
        let server = Server::start().await;
        let job = job("true");
        let (stopped, stopped_token) = start(&server, options, &job).await;
        let (evicted, evicted_token) = start(&server, options, &job).await;
        let (kept, _) = start(&server, options, &job).await;
        for arguments in [&["stop", "a"][..], &["force-release", "a", "--seen"]] {
            assert!(expect(&server, arguments, 1).await.err.contains("3 holders"));
        }
        expect(&server, &["stop", "a", "--if-token", &stopped_token, "--wait=1m"], 0).await;
        assert_eq!(wait_for_exit(stopped).await.code, Some(143), "{options:?}");
        expect(&server, &["force-release", "a", "--if-token", &evicted_token], 0).await;
        assert_eq!(wait_for_exit(evicted).await.code, Some(74), "{options:?}");

        expect(&server, &["stop", "a"], 0).await;
        assert_eq!(wait_for_exit(kept).await.code, Some(143), "{options:?}");
    }
}

#[tokio::test]
async fn cron_continues_with_the_next_occurrence_after_its_job_is_stopped() {
    let server = Server::start().await;
    let job = job("true").replace("LOCK_FENCE_TOKEN", "LOCK_SLOT");
    let mut command = leasehold(&server, &["cron", "a", "*/2 * * * * *", "--attempts=3", "-c", &job]);
    let mut cron = command.env("LEASEHOLD_TTL", LEASE).stderr(Stdio::null()).spawn().unwrap();
    let first = read_until(&mut cron.stdout, "\n").await;
    expect(&server, &["stop", "a", "--wait=1m"], 0).await;
    assert_ne!(read_until(&mut cron.stdout, "\n").await, first);
}

#[tokio::test]
async fn leader_value_is_shown_only_on_request() {
    let server = Server::start().await;
    let _leadership = client(&server).await.election("a").unwrap().campaign("10.0.0.7").await.unwrap();
    for format in [&[][..], &["--json"]] {
        assert!(!expect(&server, &[&["show", "a"], format].concat(), 0).await.out.contains("10.0.0.7"));
        assert!(
            expect(&server, &[&["show", "a", "--values"], format].concat(), 0).await.out.contains("10.0.0.7")
        );
    }
}
