//! `run --once-per`, and the last success in `show`.

use std::process::Stdio;

use leasehold::{Client, Outcome, Slot};
use leasehold_testkit::{Relay, Server, eventually};
use rustix::process::Signal;
use serde_json::Value;
use tokio::process::{Child, Command};

use crate::support::{
    Output, TIMEOUT, client, execute, inspectable, leasehold, pid, read_until, send, through, wait_for_exit,
};

/// Returns `run` with a period that does not end during a test. It writes its summary to standard error.
fn once(server: &Server, name: &str, options: &[&str], job: &str) -> Command {
    let mut command = leasehold(server, &["run", "--once-per", "366d", name, "--summary-fd", "2", "-c", job]);
    command.args(options);
    command
}

/// The summary shares standard error with the log, whose lines can also follow it.
fn summary(output: &Output) -> Value {
    let line = output.err.lines().rfind(|line| line.starts_with('{'));
    serde_json::from_str(line.unwrap_or_else(|| panic!("no summary in {output:?}"))).unwrap()
}

/// A job that runs until its standard input is closed, and exits with 0 then or on `TERM`.
const JOB: &str = "trap 'exit 0' TERM; echo started; read -r line; exit 0";

async fn started(command: &mut Command) -> Child {
    let mut child = command.stdin(Stdio::piped()).spawn().unwrap();
    read_until(&mut child.stdout, "started\n").await;
    child
}

async fn has_succeeded(client: &Client, name: &str) -> bool {
    client.lock(name).unwrap().last_success().await.unwrap().is_some()
}

#[tokio::test]
async fn the_job_runs_until_it_exits_with_0_and_show_reports_that() {
    let server = Server::start().await;
    let show = async |options: &[&str]| execute(leasehold(&server, &["show", "a"]).args(options)).await;
    let failed = execute(&mut once(&server, "a", &[], "exit 3")).await;
    assert_eq!((failed.code, &summary(&failed)["success_recorded"]), (Some(3), &false.into()));
    assert_eq!(show(&["--json"]).await.json_lines()[0].get("last_success"), Some(&Value::Null));

    let first = execute(&mut once(&server, "a", &["--label", "web-1"], "echo $LOCK_FENCE")).await;
    assert_eq!((first.code, &summary(&first)["success_recorded"]), (Some(0), &true.into()), "{first:?}");
    let token: u64 = first.out.trim().parse().unwrap();

    let shown = show(&["--json"]).await;
    let row = &shown.json_lines()[0];
    let last = &row["last_success"];
    assert_eq!((shown.code, &row["state"]), (Some(1), &"free".into()));
    assert_eq!((&last["label"], &last["token"]), (&"web-1".into(), &token.into()));
    let [start, finished, end] =
        ["period_start", "finished", "period_end"].map(|key| last[key].as_str().unwrap());
    assert!(start < finished && finished < end, "{last}");
    let text = show(&[]).await.out;
    for part in ["a is free\nlast success by web-1 (process ", finished, &format!("{start} to {end}")] {
        assert!(text.contains(part), "{text}");
    }

    // A closed period does not wait for the lock.
    let client = client(&server).await;
    let _guard = client.lock("a").unwrap().acquire().await.unwrap();
    let late = execute(&mut once(&server, "a", &[], "echo again")).await;
    assert_eq!((late.code, &*late.out), (Some(0), ""));
    assert!(late.err.contains("a was already run in this period by web-1 (process "), "{late:?}");
    assert!(late.err.contains(&format!(" at {finished}, ")), "{late:?}");
    assert_eq!(summary(&late)["already_done"]["token"], token);
}

#[tokio::test]
async fn a_waiter_skips_the_job_if_the_holder_succeeds() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap();
    let mut holder = started(&mut once(&server, "a", &[], JOB)).await;
    assert_eq!(execute(&mut once(&server, "a", &["-n"], "true")).await.code, Some(75));
    let waiter = once(&server, "a", &[], "echo again").spawn().unwrap();
    eventually("the waiter is queued", TIMEOUT, async || {
        lock.inspect().await.unwrap().held().is_some_and(|hold| hold.waiters() == 1)
    })
    .await;
    drop(holder.stdin.take());
    assert_eq!(wait_for_exit(holder).await.code, Some(0));
    let waiter = wait_for_exit(waiter).await;
    assert_eq!((waiter.code, &*waiter.out), (Some(0), ""), "{waiter:?}");
    assert_eq!(lock.no_wait().acquire().await.unwrap().release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn a_job_that_was_stopped_or_lost_its_lock_leaves_the_period_open() {
    let server = Server::start().await;
    let client = client(&server).await;
    for (name, options, code) in [
        ("limited", &["--max-hold", "3s"][..], Some(124)),
        ("evicted", &["--on-lost", "ignore"], Some(74)),
        ("terminated", &[], Some(0)),
        ("crashed", &[], None),
    ] {
        let mut run = started(&mut once(&server, name, options, JOB)).await;
        let mut input = run.stdin.take();
        let lock = client.lock(name).unwrap();
        if name == "evicted" {
            assert_eq!(
                lock.force_release(&lock.inspect().await.unwrap()).await.unwrap(),
                leasehold::Evicted::Freed
            );
            drop(input.take());
        } else if name == "terminated" {
            send(pid(&run), Signal::TERM);
        } else if name == "crashed" {
            send(pid(&run), Signal::KILL);
        }
        let output = wait_for_exit(run).await;
        assert_eq!(output.code, code, "{name}: {output:?}");
        assert!(!has_succeeded(&client, name).await, "{name}");
        assert_eq!(execute(&mut once(&server, name, &[], "echo again")).await.out, "again\n");
    }
}

#[tokio::test]
async fn a_success_that_cannot_be_recorded_exits_with_0_and_a_warning() {
    let server = Server::start().await;
    let client = client(&server).await;
    let relay = Relay::to(&server);
    let mut runs = Vec::new();
    for (name, ttl) in [("expired", "6s"), ("signalled", "10m")] {
        let mut command = once(&server, name, &["--ttl", ttl, "--kill-after", "100ms"], JOB);
        runs.push(started(through(&relay, &mut command)).await);
    }
    relay.refuse();
    relay.cut();
    for run in &mut runs {
        drop(run.stdin.take());
    }
    // The job exits with 0 even if the signal is still forwarded to it.
    let signalled = &mut runs[1];
    eventually("a signal ends the retries", TIMEOUT, async || {
        send(pid(signalled), Signal::TERM);
        signalled.try_wait().unwrap().is_some()
    })
    .await;
    for (name, run) in ["expired", "signalled"].into_iter().zip(runs) {
        let output = wait_for_exit(run).await;
        assert_eq!(
            (output.code, &summary(&output)["success_recorded"]),
            (Some(0), &false.into()),
            "{output:?}"
        );
        let warnings = [&format!("{name} succeeded, but may run again"), "a signal asked it to stop"];
        assert!(warnings.iter().any(|warning| output.err.contains(warning)), "{output:?}");
        assert!(!has_succeeded(&client, name).await);
    }
}

#[tokio::test]
async fn invalid_periods_and_conflicting_options_exit_64() {
    let server = Server::start().await;
    for (options, cause) in [
        (&["0"][..], "from 1s to 366d"),
        (&["367d"], "from 1s to 366d"),
        (&["1h", "--shared"], "cannot be used with"),
        (&["1h", "--write"], "cannot be used with"),
        (&["1h", "--permits", "2"], "cannot be used with"),
        (&["1h", "--min-hold", "1m"], "cannot be used with"),
    ] {
        let output =
            execute(leasehold(&server, &["run", "a", "-c", "true", "--once-per"]).args(options)).await;
        assert!(output.code == Some(64) && output.err.contains(cause), "{options:?}: {output:?}");
    }
}

#[tokio::test]
async fn records_are_not_listed_and_a_foreign_one_is_reported() {
    let server = inspectable().dedicated().start().await;
    let client = client(&server).await;
    // The keys of a name with a hash tag begin with the prefix, and these contain "lock".
    for name in ["lock{a}", "lock{}"] {
        assert_eq!(execute(&mut once(&server, name, &[], "true")).await.code, Some(0));
        let lock = client.lock(name).unwrap();
        let slot = Slot::named("a:\u{1b}[2J", std::time::Duration::from_hours(7 * 24)).unwrap();
        let _ = lock.once(&slot, async |_| Ok::<_, ()>(())).await.unwrap();
        let shown = execute(&mut leasehold(&server, &["show", name])).await;
        assert!(shown.out.contains(r"slot        a:\u{1b}[2J"), "{shown:?}");
    }
    for arguments in [&["list", "--json"][..], &["list", "--json", "*"]] {
        let listed = execute(&mut leasehold(&server, arguments)).await;
        assert_eq!((listed.code, &*listed.out), (Some(0), ""));
    }

    let key = format!("{}lock{{a}}:fence:last-success", server.prefix());
    server.admin().await.call(&["SET", &key, "text"]).await;
    let run = execute(&mut once(&server, "lock{a}", &[], "true")).await;
    let shown = execute(&mut leasehold(&server, &["show", "lock{a}"])).await;
    assert_eq!((run.code, shown.code), (Some(73), Some(1)));
    assert!(run.err.contains(&key) && shown.err.contains(&key), "{run:?} {shown:?}");
}

#[tokio::test]
async fn the_record_of_a_failure_is_retried_for_a_limited_time() {
    let server = Server::start().await;
    for (ttl, returns) in [("10m", true), ("8s", false)] {
        let relay = Relay::to(&server);
        let mut command = once(&server, ttl, &["--ttl", ttl], "echo started; read -r line; exit 3");
        let mut run = started(through(&relay, &mut command)).await;
        relay.refuse();
        relay.cut();
        drop(run.stdin.take());
        read_until(&mut run.stderr, "cannot record why").await;
        if returns {
            relay.accept();
        }
        assert_eq!(wait_for_exit(run).await.code, Some(3));
        let job = client(&server).await.lock(ttl).unwrap().job_status().await.unwrap().unwrap();
        assert_eq!(job.last_failure().and_then(leasehold::FailedAttempt::exit_code), returns.then_some(3));
    }
}
