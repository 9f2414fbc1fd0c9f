//! Jobs, attempts, requests to stop and numbered permits, which are stored since 0.3.0.

use std::time::{Duration, UNIX_EPOCH};

use leasehold::__command::SlotState;
use leasehold::{Client, ClientHolder, FailedAttempt, Outcome, Schedule, Slot, SlotAttempt, StopOutcome};
use leasehold_testkit::Server;
use serde_json::{Value, json};

use super::{HOUR, connect, describe_server, releases, time, write_keys};
use crate::stored::slots::{close, micros, start};

/// Returns the slot of a job on a day in 2020.
fn slot(job: &str, day: u32) -> Slot {
    let slot = match job {
        "failed" => Slot::cron(Schedule::new("0 2 * * *", "Europe/Berlin").unwrap()),
        "recovered" => Slot::every(HOUR).unwrap(),
        _ => Slot::named("02:00 é", leasehold_tests::WEEK).unwrap(),
    };
    slot.attempts(3).unwrap().retry_after(Duration::ZERO).unwrap().at(UNIX_EPOCH + HOUR * 24 * (18_300 + day))
}

/// Writes each kind of record with the current client, and returns the fields for the file.
pub(super) async fn record() -> String {
    let server = Server::dedicated().await;
    let client = connect(&server).await;
    let lock = |name| client.lock(name).unwrap().label("eu/west 1|é").unwrap();
    close(&lock("failed"), &slot("failed", 0)).await;
    for job in ["failed", "recovered", "crashed", "running"] {
        let (guard, open, attempt) = start(&lock(job), &slot(job, 3)).await;
        if job != "crashed" {
            open.record_failure(&attempt, "disk 100% full | é", Some(3)).await.unwrap();
        }
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    close(&lock("recovered"), &slot("recovered", 3)).await;
    let running = lock("running");
    let _attempt = start(&running, &slot("running", 3)).await;
    let _ = running.request_stop(&running.inspect().await.unwrap(), "a b+c é").await.unwrap();

    // Number 0 is free again, 1 is asked to stop, 2 is held, and 3 was never used.
    let permits = client.numbered_permits("numbered", 4).unwrap();
    assert_eq!(permits.acquire().await.unwrap().release().await.unwrap(), Outcome::Released);
    let _asked = permits.acquire().await.unwrap();
    let _ = permits.request_stop(&permits.inspect().await.unwrap().holds()[0], "a b+c é").await.unwrap();
    let _held = permits.acquire().await.unwrap();

    describe_server(&server, read(&client).await).await
}

/// Returns the facts of the records that do not depend on when they are read.
async fn read(client: &Client) -> Vec<Value> {
    let holder = |holder: &ClientHolder| {
        json!([holder.owner(), holder.token(), holder.since().map(micros), holder.process(), holder.label()])
    };
    let attempt = |attempt: &SlotAttempt| json!([attempt.slot(), attempt.number(), holder(attempt.holder())]);
    let failure = |failure: &FailedAttempt| {
        json!([attempt(failure.attempt()), micros(failure.failed_at()), failure.error(), failure.exit_code()])
    };
    let mut facts = Vec::new();
    for name in ["failed", "recovered", "crashed", "running"] {
        let lock = client.lock(name).unwrap();
        let job = lock.job_status().await.unwrap().unwrap();
        let slot = match lock.check_slot(&slot(name, 3)).await.unwrap() {
            SlotState::Open(open) => json!({"open_after": open.last_failure().map(failure)}),
            SlotState::Closed(success) => json!({"closed_by_attempt": success.attempt()}),
        };
        facts.push(json!({
            "name": name,
            "slot": slot,
            "running": job.running().map(attempt),
            "is_failed": job.is_failed(),
            "is_overdue": job.is_overdue(),
            "failure": job.last_failure().map(failure),
            "success": job.last_success().map(|success| (micros(success.finished_at()), holder(success.holder()))),
            "schedule": (job.schedule(), job.zone(), job.next_occurrence().map(micros)),
            "missed": job.missed().map(|missed| (micros(missed.first()), micros(missed.last()), missed.count())),
        }));
    }
    for name in ["running", "numbered"] {
        let mut holds = client.inspect(name).await.unwrap().holds().to_vec();
        holds.sort_by_key(leasehold::SeenHold::number);
        facts.extend(holds.iter().map(|hold| {
            json!({"name": name, "holder": holder(hold.holder()), "number": hold.number(), "stop": hold.stop_reason()})
        }));
    }
    facts
}

/// Starts a server with the keys of a release. Also returns a current client, and what the release read.
async fn restore(file: &Value) -> (Server, Client, Value) {
    let server = Server::dedicated().await;
    let age = time(&server).await - file["time_us"].as_i64().unwrap();
    // Shared holds would have expired, so their ends, `e<us>`, and the scores of their numbers move to the present.
    write_keys(&server, &file["keys"], |command, value| {
        let marker = if command == "ZADD" { "" } else { "e" };
        let shift = |word: &str| match word.strip_prefix(marker).map(str::parse::<i64>) {
            Some(Ok(time)) if time > 1 << 50 => format!("{marker}{}", time + age),
            _ => word.to_owned(),
        };
        value.split(' ').map(shift).collect::<Vec<_>>().join(" ")
    })
    .await;
    let client = connect(&server).await;
    (server, client, file["read"].clone())
}

#[tokio::test]
async fn stored_records_are_read_as_their_release_read_them() {
    for release in &releases() {
        let (_server, client, expected) = restore(release).await;
        assert_eq!(json!(read(&client).await), expected);
    }
}

#[tokio::test]
async fn a_stored_job_continues_with_its_next_attempt() {
    for release in &releases() {
        let (_server, client, _) = restore(release).await;
        for name in ["failed", "crashed"] {
            let lock = client.lock(name).unwrap();
            let before = lock.job_status().await.unwrap().unwrap();
            assert_eq!(close(&lock, &slot(name, 3)).await.attempt(), 2, "{name}");
            let after = lock.job_status().await.unwrap().unwrap();
            assert!(before.is_failed() && !after.is_failed(), "{name}");
            let [before, after] =
                [before, after].map(|job| (job.missed(), job.last_failure().unwrap().failed_at()));
            assert_eq!(before, after, "{name}");
        }
    }
}

#[tokio::test]
async fn stored_permits_keep_their_numbers_and_can_be_asked_to_stop() {
    for release in &releases() {
        let (_server, client, _) = restore(release).await;
        let permits = client.numbered_permits("numbered", 4).unwrap();
        for hold in permits.inspect().await.unwrap().holds() {
            assert_eq!(permits.request_stop(hold, "why").await.unwrap(), StopOutcome::Requested);
        }
        let first = permits.acquire().await.unwrap();
        let second = permits.acquire().await.unwrap();
        assert_eq!((first.number(), second.number(), permits.inspect().await.unwrap().used()), (3, 0, 4));
    }
}
