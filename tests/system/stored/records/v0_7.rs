//! Failures of work that could not start, which are stored since 0.7.0 with the attempt number 0.

use leasehold::__command::{OpenSlot, SlotState};
use leasehold::{Client, FailedAttempt, Slot};
use leasehold_testkit::Server;
use serde_json::{Value, json};

use super::{HOUR, connect, describe_server, restore_each};
use crate::stored::slots::{close, micros};

const JOB: &str = "unstarted";

/// Returns a slot whose rules would allow no attempt after any other failure.
fn slot() -> Slot {
    Slot::named("02:00 é", leasehold_tests::WEEK).unwrap().attempts(1).unwrap().retry_after(HOUR).unwrap()
}

async fn open_slot(client: &Client) -> OpenSlot {
    let state = client.lock(JOB).unwrap().check_slot(&slot()).await.unwrap();
    let SlotState::Open(open) = state else { panic!("the slot is closed") };
    open
}

/// Writes the record with the current client, and returns the fields for the file.
pub(super) async fn record() -> String {
    let server = Server::dedicated().await;
    let client = connect(&server).await;
    let open = open_slot(&client).await;
    open.record_failure(&open.unstarted_attempt(), "not found | é", Some(127)).await.unwrap();

    describe_server(&server, read(&client).await).await
}

/// Returns the facts of the records that are the same whenever they are restored.
async fn read(client: &Client) -> Vec<Value> {
    let failure = |failure: &FailedAttempt| {
        json!([failure.attempt().number(), micros(failure.failed_at()), failure.error(), failure.exit_code()])
    };
    let job = client.lock(JOB).unwrap().job_status().await.unwrap().unwrap();
    let open = open_slot(client).await;
    vec![json!({
        "failure": job.last_failure().map(failure),
        "slot_failure": open.last_failure().map(failure),
        "is_failed": job.is_failed(),
        "lost_runs": job.lost_runs(),
    })]
}

async fn restore_all() -> Vec<(Server, Client, Value)> {
    restore_each("since_0_7").await
}

#[tokio::test]
async fn stored_records_are_read_as_their_release_read_them() {
    for (_server, client, expected) in restore_all().await {
        assert_eq!(json!(read(&client).await), expected);
    }
}

#[tokio::test]
async fn a_stored_failure_to_start_uses_no_attempt_and_causes_no_delay() {
    for (_server, client, _) in restore_all().await {
        assert_eq!(close(&client.lock(JOB).unwrap(), &slot()).await.attempt(), 1);
    }
}
