//! `pause` and `resume`, when several operators use them.

use crate::calendar::Calendar;
use crate::support::{Output, execute, leasehold};

const DAILY: [&str; 1] = ["--cron=@daily"];

async fn expect(calendar: &Calendar, arguments: &[&str], code: i32) -> Output {
    let output = execute(&mut leasehold(&calendar.server, arguments)).await;
    assert_eq!(output.code, Some(code), "{arguments:?}: {output:?}");
    output
}

#[track_caller]
fn assert_says(text: &str, facts: &[&str]) {
    for fact in facts {
        assert!(text.contains(fact), "{fact:?} is not in {text:?}");
    }
}

#[tokio::test]
async fn another_command_does_not_end_a_pause_early() {
    let Some(calendar) = Calendar::start().await else { return };
    calendar.run_at("2027-03-01T00:00:00Z", &DAILY).await;
    let first = expect(&calendar, &["pause", "report", "--reason=migration", "--for=36h"], 0).await;
    assert_says(
        &first.err,
        &["until 2027-03-02T12:00", "no run is in progress", "`leasehold resume report`"],
    );

    let second = expect(&calendar, &["pause", "report", "--reason=deployment", "--for=3s"], 0).await;
    assert_says(&second.err, &["was already paused", "until 2027-03-02T12:00", "migration"]);
    calendar.set("2027-03-02T00:00:00Z").await;
    let skipped = calendar.run(&DAILY, "echo ran").await;
    assert_eq!(skipped.out, "");
    assert_says(&skipped.err, &["migration", "--force"]);

    let longer = expect(&calendar, &["pause", "report", "--reason=audit"], 0).await;
    assert_says(&longer.err, &["until it is resumed: \"audit\""]);
    let resumed = expect(&calendar, &["resume", "report"], 0).await;
    assert_says(&resumed.err, &["audit", "due at 2027-03-03T00:00"]);
}

#[tokio::test]
async fn show_keeps_a_pause_that_has_ended() {
    let Some(calendar) = Calendar::start().await else { return };
    calendar.run_at("2027-03-01T00:00:00Z", &DAILY).await;
    expect(&calendar, &["pause", "report", "--reason=migration"], 0).await;
    calendar.set("2027-03-02T06:00:00Z").await;
    expect(&calendar, &["resume", "report"], 0).await;

    let shown = expect(&calendar, &["show", "report"], 1).await;
    assert_says(
        &shown.out,
        &["the job is ok", "was paused from 2027-03-01T", "until 2027-03-02T06:00", "migration"],
    );
    let job = calendar.job("report").await;
    assert!(job["pause"].is_null());
    assert_eq!(job["last_pause"]["reason"], "migration");
    assert_says(&calendar.run(&DAILY, "false").await.err, &["does not catch up", "it was paused"]);
}

#[tokio::test]
async fn a_failed_job_passes_the_check_only_while_it_is_paused() {
    let Some(calendar) = Calendar::start().await else { return };
    let name = "-it's $HOME";
    expect(&calendar, &["run", "--slot=x", "--retention=1d", "-c", "false", "--", name], 1).await;
    let paused = expect(&calendar, &["pause", "--", name], 0).await;
    assert_says(&paused.err, &[r#"`leasehold resume -- '-it'"'"'s $HOME'`"#]);
    assert_says(&expect(&calendar, &["jobs"], 0).await.out, &["failed, paused"]);
    expect(&calendar, &["resume", "--", name], 0).await;
    expect(&calendar, &["jobs"], 1).await;
}

#[tokio::test]
async fn forgetting_a_paused_job_removes_it_and_says_that_the_pause_ends() {
    let Some(calendar) = Calendar::start().await else { return };
    calendar.run_at("2027-03-01T00:00:00Z", &DAILY).await;
    expect(&calendar, &["pause", "report", "--reason=retired"], 0).await;
    let forgotten = expect(&calendar, &["-q", "jobs", "--forget", "report"], 0).await;
    assert_says(&forgotten.err, &["ends its pause", "retired"]);
    assert_eq!(calendar.job("report").await["state"], "unknown");
}
