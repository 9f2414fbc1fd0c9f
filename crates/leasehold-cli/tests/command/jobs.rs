//! `jobs`.

use std::process::Stdio;

use leasehold::{CancellationToken, Schedule, Slot};
use leasehold_testkit::Server;
use tokio::io::AsyncWriteExt as _;

use crate::calendar::Calendar;
use crate::support::{Output, client, execute, inspectable, leasehold, leasehold_at, wait_for_exit};

/// One name for each layout of keys, and one that needs escaping. They are sorted.
const NAMES: [&str; 6] = ["a", "a\"\\\n\u{1b}[2J", "a{b}", "a{b}:fence", "a{}", "{a}"];

async fn jobs(server: &Server, arguments: &[&str]) -> Output {
    execute(leasehold(server, &["jobs"]).args(arguments)).await
}

async fn succeed(server: &Server, names: &[&str]) {
    let client = client(server).await;
    let slot = Slot::named("x", std::time::Duration::from_hours(7 * 24)).unwrap();
    for name in names {
        let _ = client.lock(name).unwrap().once(&slot, async |_| Ok::<_, ()>(())).await.unwrap();
    }
}

#[tokio::test]
async fn exits_with_1_until_the_failed_and_overdue_jobs_are_gone() {
    let Some(calendar) = Calendar::start().await else { return };
    let server = &calendar.server;
    assert_eq!(jobs(server, &[]).await.code, Some(0));
    calendar.set("2027-03-01T02:00:00Z").await;
    for (name, expression, job) in
        [("failed", "0 2 1 * *", "false"), ("good", "0 2 1 * *", "true"), ("late", "0 2 * * *", "true")]
    {
        execute(&mut leasehold(server, &["run", name, "--cron", expression, "--tz", "UTC", job])).await;
    }
    calendar.set("2027-03-02T04:00:30Z").await;
    let table = jobs(server, &[]).await;
    let expected = "\
        JOB     STATE    LAST SUCCESS  LAST FAILURE  NEXT          SCHEDULE\n\
        failed  failed   -             1 d 2 h ago   in 29 d 21 h  0 2 1 * * (UTC)\n\
        good    ok       1 d 2 h ago   -             in 29 d 21 h  0 2 1 * * (UTC)\n\
        late    overdue  1 d 2 h ago   -             2 h 00 m ago  0 2 * * * (UTC)\n";
    assert_eq!((table.code, &*table.out), (Some(1), expected));
    for (name, code) in [("failed", 1), ("good", 0), ("late", 1), ("mistyped", 1)] {
        assert_eq!(jobs(server, &[name, "--prometheus"]).await.code, Some(code), "{name}");
    }
    for (format, overdue) in
        [("-q", "overdue"), ("--json", "\"overdue\":true"), ("--prometheus", "overdue{name=\"late\"} 1")]
    {
        for (grace, code) in [("2h", 1), ("3h", 0)] {
            let output = jobs(server, &["late", format, "--overdue-after", grace]).await;
            assert_eq!((output.code, output.out.contains(overdue)), (Some(code), code == 1), "{output:?}");
        }
    }
    assert_eq!(calendar.job("mistyped").await["state"], "unknown");

    assert_eq!(jobs(server, &["--forget"]).await.code, Some(64));
    assert_eq!(jobs(server, &["--forget", "failed", "late"]).await.code, Some(0));
    assert_eq!(jobs(server, &["--forget", "late"]).await.code, Some(1));
    let rest = jobs(server, &["--json"]).await;
    assert_eq!((rest.code, rest.names()), (Some(0), vec!["good".to_owned()]));
}

#[tokio::test]
async fn a_nested_success_does_not_hide_the_failures_and_crashes_of_its_job() {
    let Some(calendar) = Calendar::start().await else { return };
    let lock = client(&calendar.server).await.lock("report").unwrap();
    let nightly = Slot::cron(Schedule::new("0 2 * * *", "UTC").unwrap()).attempts(1).unwrap();
    for (day, crashes) in [(1, false), (2, true), (3, false)] {
        calendar.set(&format!("2027-03-0{day}T02:00:00Z")).await;
        let crash = CancellationToken::new();
        let work = async |held: leasehold::Held| {
            let customer =
                Slot::named(&format!("customer {day}"), std::time::Duration::from_hours(7 * 24)).unwrap();
            let nested = Box::pin(lock.once(&customer, async |_| Ok::<_, leasehold::Error>(())));
            assert_eq!(held.scope(nested).await.unwrap().into_result().unwrap(), Some(()));
            if crashes {
                crash.cancel();
                std::future::pending::<()>().await;
            }
            Err::<(), _>("no disk")
        };
        crash.run_until_cancelled(Box::pin(lock.once(&nightly, work))).await.transpose().unwrap();
        lock.wait_until_free().await.unwrap();

        assert_eq!(jobs(&calendar.server, &[]).await.code, Some(1), "day {day}");
        let job = calendar.job("report").await;
        assert!(
            job["state"] == "failed" && job["lost_runs"] == day && job["last_success"].is_null(),
            "{job}"
        );
    }
}

#[tokio::test]
async fn finds_every_name_of_its_prefix_and_jobs_with_only_a_last_success() {
    let server = inspectable().dedicated().start().await;
    succeed(&server, &NAMES).await;
    let mut admin = server.admin().await;
    // A stored job may have only its last success.
    assert_eq!(admin.call(&["DEL", &format!("{{{}a}}:fence:job", server.prefix())]).await.int(), 1);
    admin.call(&["SET", "not:fence:job", "x"]).await;
    let listed = jobs(&server, &["--json"]).await;
    assert_eq!((listed.code, listed.names()), (Some(0), NAMES.map(str::to_owned).to_vec()));
    assert!(!jobs(&server, &[]).await.out.contains('\u{1b}'));
    assert_eq!(execute(&mut leasehold(&server, &["list", "--json", "*"])).await.out, "");

    // Without a prefix, the name `{a}` is only a hash tag.
    let bare =
        async |arguments: &[&str]| execute(&mut leasehold_at(&server.admin_url(), "", arguments)).await;
    bare(&["run", "{a}", "--slot", "x", "--retention=1d", "false"]).await;
    assert_eq!(bare(&["jobs", "--json"]).await.names().last().unwrap(), "{a}");
    assert_eq!(jobs(&server, &[]).await.code, Some(0));
}

#[tokio::test]
async fn an_unreadable_job_or_a_refused_scan_is_an_error() {
    let server = inspectable().dedicated().start().await;
    succeed(&server, &["a", "b"]).await;
    server.admin().await.call(&["SET", &format!("{{{}a}}:fence:job", server.prefix()), "text"]).await;
    let partial = jobs(&server, &["--prometheus"]).await;
    assert!(partial.code == Some(73) && partial.err.contains("incomplete"), "{partial:?}");
    assert!(
        partial.out.contains("leasehold_jobs_complete 0") && partial.out.contains("{name=\"b\"}"),
        "{partial:?}"
    );

    let without_scan = Server::dedicated().await;
    succeed(&without_scan, &["a"]).await;
    assert_eq!(
        [jobs(&without_scan, &[]).await.code, jobs(&without_scan, &["a"]).await.code],
        [Some(77), Some(0)]
    );
}

#[tokio::test]
async fn promtool_accepts_the_metrics() {
    let server = inspectable().start().await;
    succeed(&server, &NAMES).await;
    execute(&mut leasehold(&server, &["run", "failed", "--cron", "@yearly", "false"])).await;
    execute(&mut leasehold(&server, &["run", "retried", "--cron=@yearly", "--attempts=2", "false"])).await;
    let metrics = jobs(&server, &["--prometheus"]).await.out;
    for line in [
        "_failed{name=\"failed\"} 1\n",
        "_failed{name=\"a\"} 0\n",
        "_lost_runs{name=\"failed\"} 1\n",
        "_retry_due{name=\"failed\"} 0\n",
        "_retry_due{name=\"retried\"} 1\n",
        "_lost_runs{name=\"retried\"} 0\n",
        "_created_timestamp_seconds{name=\"a\"} ",
        "_next_occurrence_timestamp_seconds{name=\"failed\"} ",
    ] {
        assert!(metrics.contains(&format!("leasehold_job{line}")), "{metrics}");
    }

    let alerts = include_str!("../../../../docs/prometheus/alerts.yml");
    let words = alerts.split(|c: char| !c.is_ascii_lowercase() && c != '_');
    for name in words.filter(|word| word.starts_with("leasehold_job")) {
        assert!(metrics.contains(&format!("# TYPE {name} ")), "the alerts use the unknown metric {name}");
    }

    let mut promtool = tokio::process::Command::new("promtool");
    let promtool = promtool.args(["check", "metrics"]).stdin(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let Ok(mut promtool) = promtool else {
        return leasehold_testkit::skip_missing("promtool is missing; install the package `prometheus`");
    };
    promtool.stdin.take().unwrap().write_all(metrics.as_bytes()).await.unwrap();
    let checked = wait_for_exit(promtool).await;
    assert_eq!(checked.code, Some(0), "{checked:?}");
}

#[tokio::test]
async fn a_paused_job_is_skipped_until_it_is_resumed_or_the_pause_ends() {
    let Some(calendar) = Calendar::start().await else { return };
    let command = async |arguments: &[&str]| execute(&mut leasehold(&calendar.server, arguments)).await;
    for verb in ["pause", "resume"] {
        assert_eq!(command(&[verb, "report"]).await.code, Some(1));
    }
    calendar.run_at("2027-03-01T00:00:00Z", &["--cron=@daily"]).await;
    assert_eq!(command(&["pause", "report", "--for=0s"]).await.code, Some(64));
    assert_eq!(command(&["pause", "report", "--reason=migration"]).await.code, Some(0));
    calendar.set("2027-03-02T01:00:00Z").await;
    for (slot, code) in
        [(&["--cron=@daily"][..], 0), (&["--once-per=1h"], 0), (&["--slot=x", "--retention=1d"], 75)]
    {
        let output = calendar.run(&[slot, &["--summary-fd=1"]].concat(), "false").await;
        assert!(output.code == Some(code) && output.err.contains("migration"), "{output:?}");
        assert_eq!(output.json_lines()[0]["paused"], true);
    }
    let job = calendar.job("report").await;
    assert_eq!([&job["state"], &job["pause"]["reason"]], ["paused", "migration"]);
    assert!(command(&["show", "report"]).await.out.contains("until it is resumed: \"migration\""));
    let metrics = command(&["jobs", "--prometheus"]).await;
    assert!(metrics.code == Some(0) && metrics.out.contains("paused{name=\"report\"} 1"), "{metrics:?}");
    assert_eq!(calendar.run(&["--slot=x", "--retention=1d", "--force"], "echo ran").await.out, "ran\n");

    assert_eq!(command(&["resume", "report"]).await.code, Some(0));
    assert_eq!(calendar.run_at("2027-03-03T00:00:00Z", &["--cron=@daily"]).await, "2027-03-03T00:00:00Z 1");
    assert_eq!(command(&["pause", "report", "--for=30h"]).await.code, Some(0));
    assert_eq!(calendar.run_at("2027-03-05T00:00:00Z", &["--cron=@daily"]).await, "2027-03-05T00:00:00Z 1");
    assert_eq!(calendar.job("report").await["lost_runs"], 0);
}

#[tokio::test]
async fn two_schedules_that_stay_in_use_are_reported() {
    let Some(calendar) = Calendar::start().await else { return };
    for hour in 1..=2 {
        for minute in [10, 40] {
            calendar.set(&format!("2027-03-01T0{hour}:{minute}:00Z")).await;
            calendar.run(&["--cron", &format!("{minute} * * * *")], "true").await;
        }
    }
    assert_eq!(calendar.job("report").await["conflict"]["schedule"], "10 * * * *");
    for (format, text) in
        [("-q", "conflicts with 10 * * * * (UTC)"), ("--prometheus", "conflict{name=\"report\"} 1")]
    {
        let output = jobs(&calendar.server, &[format]).await;
        assert!(output.code == Some(0) && output.out.contains(text), "{output:?}");
    }
}
