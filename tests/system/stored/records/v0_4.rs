//! The pauses, lost runs and zone offsets of jobs, and the markers of attempts, which are stored since 0.4.0.

use std::future::pending;
use std::time::{Duration, SystemTime};

use leasehold::__command::SlotRun;
use leasehold::{Client, ErrorKind, JobStatus, Lock, Outcome, Schedule, Slot, StopOutcome};
use leasehold_testkit::{Server, eventually};
use serde_json::{Value, json};

use super::{HOUR, connect, describe_server, restore_each};
use crate::stored::slots::{close, micros, refusal, start};
use crate::support::{TIMEOUT, finish};

const JOBS: [&str; 8] =
    ["paused", "paused-for-a-day", "resumed", "exhausted", "retrying", "stopped", "zoned", "looping"];

/// The latest occurrence is long past, and a loop that allows any lateness starts it at once.
const LEAP_DAYS: &str = "0 0 29 2 *";

fn at(time: &str) -> SystemTime {
    time.parse::<jiff::Timestamp>().unwrap().try_into().unwrap()
}

fn cron(expression: &str) -> Slot {
    Slot::cron(Schedule::new(expression, "Europe/Berlin").unwrap())
}

/// Returns the occurrence at 04:00 on a day of March 2020. Summer time began on the 29th.
fn night(day: u32) -> Slot {
    cron("0 4 * * *").at(at(&format!("2020-03-{day:02}T12:00:00Z")))
}

/// Returns an occurrence that has a second attempt an hour after a failure.
fn night_with_retry(day: u32) -> Slot {
    night(day).attempts(2).unwrap().retry_after(HOUR).unwrap()
}

async fn fail(lock: &Lock, slot: &Slot) {
    let (guard, open, attempt) = start(lock, slot).await;
    open.record_failure(&attempt, "failed", None).await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

async fn status(lock: &Lock) -> JobStatus {
    lock.job_status().await.unwrap().unwrap()
}

/// Writes each kind of record with the current client, and returns the fields for the file.
pub(super) async fn record() -> String {
    let server = Server::dedicated().await;
    let client = connect(&server).await;
    let lock = |name| client.lock(name).unwrap();

    // These jobs are overdue when they are paused, which counts as a lost run.
    for (name, duration) in [("paused", None), ("paused-for-a-day", Some(HOUR * 24)), ("resumed", None)] {
        close(&lock(name), &night(1)).await;
        lock(name).pause_job("disk 100% full | é", duration).await.unwrap();
    }
    assert!(lock("resumed").resume_job().await.unwrap());

    // Two occurrences are missed, and the third fails in its only attempt, which has the marker `e1`.
    close(&lock("exhausted"), &night(1)).await;
    fail(&lock("exhausted"), &night(4)).await;

    // The marker `r<delay>`.
    fail(&lock("retrying"), &night_with_retry(1)).await;

    // The marker `e2`, on an attempt that reports no result.
    let stopped = lock("stopped");
    let (guard, ..) = start(&stopped, &night_with_retry(1)).await;
    let outcome = stopped.request_stop(&stopped.inspect().await.unwrap(), "").await;
    assert_eq!(outcome.unwrap(), StopOutcome::Requested);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);

    // The latest occurrence and the next one have different offsets.
    close(&lock("zoned"), &night(28)).await;

    // The marker `p1`, on an attempt that is running.
    close(&lock("looping"), &cron(LEAP_DAYS).at(at("2020-03-01T00:00:00Z"))).await;
    let scheduler = lock("looping").scheduler(cron(LEAP_DAYS)).unwrap();
    let mut scheduler = scheduler.max_lateness(HOUR * 24 * 366 * 8).unwrap();
    let _run: SlotRun = finish("the loop's run", scheduler.next(pending::<()>())).await.unwrap().unwrap();

    describe_server(&server, read(&client).await).await
}

/// Returns the facts of the records that are the same whenever they are restored.
async fn read(client: &Client) -> Vec<Value> {
    let mut facts = Vec::new();
    for name in JOBS {
        let job = status(&client.lock(name).unwrap()).await;
        facts.push(json!({
            "name": name,
            "created": job.created_at().map(micros),
            "pause": job.pause().map(|pause| (micros(pause.since()), pause.until().map(micros), pause.reason())),
            "lost_runs": job.lost_runs(),
            "running": job.running().map(|attempt| (attempt.slot(), attempt.number())),
            "is_failed": job.is_failed(),
            "is_retry_due": job.is_retry_due(),
            // The loop's job becomes overdue on the leap day after the recording.
            "is_overdue": (name != "looping").then(|| job.is_overdue()),
        }));
    }
    facts
}

async fn restore_all() -> Vec<(Server, Client, Value)> {
    restore_each("since_0_4").await
}

async fn job_field(server: &Server, job: &str, field: &str) -> String {
    server.admin().await.call(&["HGET", &format!("{{{job}}}:fence:job"), field]).await.text()
}

#[tokio::test]
async fn stored_records_are_read_as_their_release_read_them() {
    for (_server, client, expected) in restore_all().await {
        assert_eq!(json!(read(&client).await), expected);
    }
}

#[tokio::test]
async fn a_stored_pause_lasts_until_the_job_is_resumed() {
    for (_server, client, _) in restore_all().await {
        let slot = Slot::named("by hand", leasehold_tests::WEEK).unwrap();
        for name in ["paused", "paused-for-a-day"] {
            let lock = client.lock(name).unwrap();
            assert_eq!(refusal(&lock, &slot).await, ErrorKind::Paused, "{name}");
            assert!(lock.resume_job().await.unwrap(), "{name}");
            close(&lock, &slot).await;
            assert_eq!(status(&lock).await.lost_runs(), 1, "{name}");
        }
        let resumed = client.lock("resumed").unwrap();
        assert!(!resumed.resume_job().await.unwrap());
        close(&resumed, &slot).await;
    }
}

#[tokio::test]
async fn the_stored_count_of_lost_runs_continues() {
    for (_server, client, _) in restore_all().await {
        // The record of the stopped run has not counted it yet. Neither run may count twice.
        for (name, next_day, lost) in [("exhausted", 5, 3), ("stopped", 2, 1)] {
            let lock = client.lock(name).unwrap();
            let created = status(&lock).await.created_at();
            close(&lock, &night(next_day)).await;
            assert_eq!(status(&lock).await.lost_runs(), lost, "{name}");
            fail(&lock, &night(next_day + 1)).await;
            let job = status(&lock).await;
            assert_eq!((job.lost_runs(), job.created_at()), (lost + 1, created), "{name}");
        }
    }
}

#[tokio::test]
async fn a_stored_failure_is_retried_after_its_delay() {
    for (_server, client, _) in restore_all().await {
        let lock = client.lock("retrying").unwrap();
        assert_eq!(refusal(&lock, &night_with_retry(1)).await, ErrorKind::TooSoon);
        let without_delay = night_with_retry(1).retry_after(Duration::ZERO).unwrap();
        assert_eq!(close(&lock, &without_delay).await.attempt(), 2);
        assert_eq!(status(&lock).await.lost_runs(), 0);
    }
}

#[tokio::test]
async fn stored_zone_offsets_advance_with_the_next_occurrence() {
    for (server, client, _) in restore_all().await {
        let [saturday, sunday, monday] =
            ["2020-03-28T03:00:00Z", "2020-03-29T02:00:00Z", "2020-03-30T02:00:00Z"]
                .map(|time| micros(at(time)));
        assert_eq!(job_field(&server, "zoned", "offsets").await, format!("{saturday} {sunday} 3600 7200"));
        let lock = client.lock("zoned").unwrap();
        assert_eq!(close(&lock, &night(29)).await.slot_name().unwrap(), "2020-03-29T02:00:00Z");
        assert_eq!(job_field(&server, "zoned", "offsets").await, format!("{sunday} {monday} 7200 7200"));
        assert_eq!(status(&lock).await.lost_runs(), 0);
    }
}

#[tokio::test]
async fn a_stored_run_of_a_loop_keeps_its_schedule_when_another_loop_starts() {
    for (server, client, _) in restore_all().await {
        let lock = client.lock("looping").unwrap();
        let mut other = lock.scheduler(cron("0 4 * * *")).unwrap();
        let registered = eventually("the other loop has registered", TIMEOUT, async || {
            job_field(&server, "looping", "uses").await.contains("0 4 * * *")
        });
        assert!(other.next(registered).await.unwrap().is_none());
        assert_eq!(status(&lock).await.schedule(), Some(LEAP_DAYS));
    }
}
