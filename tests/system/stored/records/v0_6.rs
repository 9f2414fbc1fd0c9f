//! Granted retries, which are stored since 0.6.0 as the item `g<number>` of a failure.

use leasehold::__command::SlotState;
use leasehold::{Client, ErrorKind, FailedAttempt, Outcome, Slot, StopOutcome};
use leasehold_testkit::Server;
use serde_json::{Value, json};

use super::{HOUR, connect, describe_server, restore_each};
use crate::stored::slots::{close, micros, refusal, start};

/// Each name says why the job's slot would allow no attempt without the retry.
const JOBS: [&str; 4] = ["exhausted", "crashed", "delayed", "stopped"];

fn slot(job: &str) -> Slot {
    let attempts = if matches!(job, "delayed" | "stopped") { 2 } else { 1 };
    Slot::named("02:00 é", leasehold_tests::WEEK)
        .unwrap()
        .attempts(attempts)
        .unwrap()
        .retry_after(HOUR)
        .unwrap()
}

/// Writes each kind of record with the current client, and returns the fields for the file.
pub(super) async fn record() -> String {
    let server = Server::dedicated().await;
    let client = connect(&server).await;
    for name in JOBS {
        let lock = client.lock(name).unwrap();
        let (guard, open, attempt) = start(&lock, &slot(name)).await;
        match name {
            "crashed" => {}
            "stopped" => {
                let outcome = lock.request_stop(&lock.inspect().await.unwrap(), "").await;
                assert_eq!(outcome.unwrap(), StopOutcome::Requested);
            }
            _ => {
                open.record_failure(&attempt, "disk 100% full | é", Some(3)).await.unwrap();
            }
        }
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        assert!(lock.retry_job(None).await.unwrap().is_some(), "{name}");
    }

    describe_server(&server, read(&client).await).await
}

/// Returns the facts of the records that are the same whenever they are restored.
async fn read(client: &Client) -> Vec<Value> {
    let failure = |failure: &FailedAttempt| {
        json!([failure.attempt().number(), micros(failure.failed_at()), failure.error(), failure.exit_code()])
    };
    let mut facts = Vec::new();
    for name in JOBS {
        let lock = client.lock(name).unwrap();
        let job = lock.job_status().await.unwrap().unwrap();
        let SlotState::Open(open) = lock.check_slot(&slot(name)).await.unwrap() else {
            panic!("the slot of {name} is closed")
        };
        facts.push(json!({
            "name": name,
            "failure": job.last_failure().map(failure),
            "slot_failure": open.last_failure().map(failure),
            "is_failed": job.is_failed(),
            "is_retry_due": job.is_retry_due(),
            "lost_runs": job.lost_runs(),
        }));
    }
    facts
}

async fn restore_all() -> Vec<(Server, Client, Value)> {
    restore_each("since_0_6").await
}

#[tokio::test]
async fn stored_records_are_read_as_their_release_read_them() {
    for (_server, client, expected) in restore_all().await {
        assert_eq!(json!(read(&client).await), expected);
    }
}

#[tokio::test]
async fn a_stored_retry_allows_one_more_attempt() {
    for (_server, client, _) in restore_all().await {
        for name in JOBS {
            let lock = client.lock(name).unwrap();
            let slot = slot(name);
            let (guard, open, attempt) = start(&lock, &slot).await;
            assert_eq!(attempt.number(), 2, "{name}");
            open.record_failure(&attempt, "failed", None).await.unwrap();
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
            assert_eq!(refusal(&lock, &slot).await, ErrorKind::Exhausted, "{name}");
        }
    }
}

#[tokio::test]
async fn granting_a_stored_retry_again_keeps_the_count_of_attempts() {
    for (_server, client, _) in restore_all().await {
        for name in JOBS {
            let lock = client.lock(name).unwrap();
            let slot = slot(name);
            let failure = lock.retry_job(Some(&slot)).await.unwrap().unwrap();
            assert_eq!(failure.attempt().number(), 1, "{name}");
            assert_eq!(close(&lock, &slot).await.attempt(), 2, "{name}");
        }
    }
}
