//! A holder that blocks a job, such as a forgotten run by hand, is reported by `jobs` and by `run`.

use serde_json::json;
use tokio::process::Child;

use crate::calendar::Calendar;
use crate::support::{execute, execute_with_short_wait, leasehold, wait_for_exit};

const NIGHTLY: [&str; 1] = ["--cron=0 2 * * *"];

async fn finish(mut holder: Child) {
    drop(holder.stdin.take());
    wait_for_exit(holder).await;
}

/// Starts the job with `-q -E 0`, checks that it is skipped, and returns its standard error.
async fn skipped_turn(calendar: &Calendar, options: &[&str]) -> String {
    let output = execute_with_short_wait(calendar.command(options, "echo ran").arg("-E0")).await;
    assert_eq!((output.code, &*output.out), (Some(0), ""), "{options:?}: {output:?}");
    output.err
}

#[tokio::test]
async fn jobs_shows_a_holder_without_an_attempt_and_its_age() {
    let Some(calendar) = Calendar::start().await else { return };
    let table = async || execute(&mut leasehold(&calendar.server, &["jobs"])).await;
    calendar.run_at("2027-03-01T02:00:00Z", &NIGHTLY).await;
    calendar.set("2027-03-01T23:00:00Z").await;
    let holder = calendar.hang(&["--label=rerun"]).await;
    let process = holder.id().unwrap();
    calendar.set("2027-03-01T23:00:00Z").await;
    assert_eq!(calendar.job("report").await["state"], "ok", "the holder may be about to start an attempt");
    calendar.set("2027-03-01T23:30:00Z").await;
    assert_eq!(calendar.job("report").await["state"], "held");
    assert_eq!(table().await.code, Some(0), "the job is not due yet");

    calendar.set("2027-03-02T02:30:50Z").await;
    let job = calendar.job("report").await;
    assert_eq!(json!([job["state"], job["held"], job["running"]]), json!(["overdue", true, false]));
    let shown = &job["holder_without_attempt"];
    assert_eq!(json!([shown["label"], shown["process"]]), json!(["rerun", process]));
    assert_eq!(shown["held_ms"].as_u64().unwrap() / 3_600_000, 3);
    assert!(shown["since"].as_str().unwrap().starts_with("2027-03-01T23:"), "{shown}");
    let host = shown["host"].as_str().unwrap();
    let state = format!("overdue, held by rerun (process {process} on {host}) for 3 h ");
    let blocked = table().await;
    assert!(blocked.code == Some(1) && blocked.out.contains(&state), "{blocked:?}");

    finish(holder).await;
    let job = calendar.job("report").await;
    assert_eq!(
        json!([job["state"], job["held"], job["holder_without_attempt"]]),
        json!(["overdue", false, null])
    );
}

#[tokio::test]
async fn jobs_does_not_show_a_running_attempt_as_held() {
    let Some(calendar) = Calendar::start().await else { return };
    calendar.set("2027-03-01T02:00:00Z").await;
    let holder = calendar.hang(&NIGHTLY).await;
    let job = calendar.job("report").await;
    assert_eq!(
        json!([job["state"], job["held"], job["holder_without_attempt"]]),
        json!(["running", false, null])
    );
    finish(holder).await;
}

#[tokio::test]
async fn every_kind_of_skipped_turn_warns_of_a_long_hold_even_when_quiet() {
    let exclusive: &[&[&str]] = &[
        &["-n"],
        &["--wait=200ms"],
        &["-n", "--min-hold=1s"],
        &["-n", "--once-per=1d"],
        &["--wait=200ms", "--once-per=1d"],
        &["-n", "--cron=@daily"],
        &["-n", "--slot=monday", "--retention=1d"],
    ];
    let cases: [(&[&str], &[&[&str]]); 6] = [
        (&[], exclusive),
        (&["--once-per=1d"], &[&["-n", "--once-per=1d"]]),
        (&["--shared"], &[&["-n"], &["-n", "--write"], &["--wait=200ms"]]),
        (&["--write"], &[&["-n", "--shared"], &["--wait=200ms", "--shared"]]),
        (&["--permits=1"], &[&["-n", "--permits=1"], &["--wait=200ms", "--permits=1"]]),
        (&["--one-of=1"], &[&["-n", "--one-of=1"], &["--wait=200ms", "--one-of=1"]]),
    ];
    for (holder_options, turns) in cases {
        let Some(calendar) = Calendar::start().await else { return };
        calendar.set("2027-03-01T02:00:00Z").await;
        let holder = calendar.hang(holder_options).await;
        let who = format!("leasehold: report is skipped: process {} on ", holder.id().unwrap());
        calendar.set("2027-03-01T05:30:00Z").await;
        for options in turns {
            let log = skipped_turn(&calendar, &[options, &["--max-hold=10m"][..]].concat()).await;
            assert!(
                log.starts_with(&who)
                    && log.contains("has held the lock for 3 h ")
                    && log.lines().count() == 1,
                "{options:?} behind {holder_options:?}: {log:?}"
            );
        }
        finish(holder).await;
    }
}

#[tokio::test]
async fn a_skipped_turn_is_silent_until_the_holder_is_older_than_max_hold_and_an_hour() {
    let Some(calendar) = Calendar::start().await else { return };
    calendar.set("2027-03-01T02:00:00Z").await;
    let holder = calendar.hang(&[]).await;
    for (time, options, warns) in [
        ("02:50", &["-n", "--max-hold=10m"][..], false),
        ("03:10", &["-n", "--max-hold=10m"], true),
        ("03:50", &["-n", "--max-hold=2h"], false),
        ("04:10", &["-n", "--max-hold=2h"], true),
        ("23:00", &["-n"], false),
    ] {
        calendar.set(&format!("2027-03-01T{time}:00Z")).await;
        let log = skipped_turn(&calendar, options).await;
        assert_eq!(!log.is_empty(), warns, "{options:?} at {time}: {log:?}");
    }
    finish(holder).await;
}

#[tokio::test]
async fn a_turn_that_is_skipped_for_a_minimum_hold_time_is_silent() {
    let Some(calendar) = Calendar::start().await else { return };
    calendar.set("2027-03-01T02:00:00Z").await;
    assert_eq!(calendar.run(&["--min-hold=6h"], "true").await.code, Some(0));
    calendar.set("2027-03-01T05:00:00Z").await;
    assert_eq!(skipped_turn(&calendar, &["-n", "--max-hold=10m"]).await, "");
}
