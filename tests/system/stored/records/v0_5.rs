//! The last pause of a job. Since 0.5.0, a pause keeps its reason after its end, and a second pause is combined with it.

use leasehold::{Client, Slot};
use leasehold_testkit::Server;
use serde_json::{Value, json};

use super::{HOUR, connect, describe_server, restore_each};
use crate::stored::slots::{close, micros};

const JOBS: [&str; 2] = ["resumed", "paused-twice"];

const REASON: &str = "disk 100% full | é";

/// Writes each kind of record with the current client, and returns the fields for the file.
pub(super) async fn record() -> String {
    let server = Server::dedicated().await;
    let client = connect(&server).await;
    let lock = |name| client.lock(name).unwrap();
    for name in JOBS {
        close(&lock(name), &Slot::named("first", leasehold_tests::WEEK).unwrap()).await;
        lock(name).pause_job(REASON, Some(HOUR * 24)).await.unwrap();
    }
    assert!(lock("resumed").resume_job().await.unwrap());
    lock("paused-twice").pause_job("shorter", Some(HOUR)).await.unwrap();

    describe_server(&server, read(&client).await).await
}

/// Returns the facts of the records that are the same whenever they are restored.
async fn read(client: &Client) -> Vec<Value> {
    let mut facts = Vec::new();
    for name in JOBS {
        let job = client.lock(name).unwrap().job_status().await.unwrap().unwrap();
        let pause = job.last_pause().unwrap();
        facts.push(json!({
            "name": name,
            "is_paused": job.pause().is_some(),
            "last_pause": (micros(pause.since()), pause.until().map(micros), pause.reason()),
        }));
    }
    facts
}

async fn restore_all() -> Vec<(Server, Client, Value)> {
    restore_each("since_0_5").await
}

#[tokio::test]
async fn stored_records_are_read_as_their_release_read_them() {
    for (_server, client, expected) in restore_all().await {
        assert_eq!(json!(read(&client).await), expected);
    }
}

#[tokio::test]
async fn a_stored_pause_keeps_its_reason_after_the_next_run() {
    for (_server, client, _) in restore_all().await {
        for (name, is_paused) in [("resumed", false), ("paused-twice", true)] {
            let lock = client.lock(name).unwrap();
            assert_eq!(lock.resume_job().await.unwrap(), is_paused, "{name}");
            close(&lock, &Slot::named("second", leasehold_tests::WEEK).unwrap()).await;
            let job = lock.job_status().await.unwrap().unwrap();
            assert_eq!(job.last_pause().unwrap().reason(), REASON, "{name}");
        }
    }
}
