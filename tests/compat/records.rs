//! The jobs, attempts, requests to stop and numbered permits that each release wrote, in `<version>/records.json`.
//!
//! `keys` has the command that recreates each key, and `read` is how the release itself read them. Never edit the file
//! to make a test pass.

use std::fs;
use std::time::{Duration, UNIX_EPOCH};

use leasehold::{
    Client, ClientHolder, FailedAttempt, Guard, Lock, OpenSlot, Outcome, Schedule, Slot, SlotAttempt,
    SlotState, Start, StopOutcome,
};
use leasehold_testkit::{Admin, Server, keys};
use serde_json::{Value, json};

use crate::compat::slots::{close, micros};
use crate::compat::snapshot::{root, sha1};
use crate::compat::timeout::TIMEOUT;

/// Each release that has these records, and the SHA-1 of its file. Entries are only ever added.
const RELEASES: [(&str, &str); 1] = [("0.3.0", "f0e6c9272c5f8d21ef59ff893b5ff80fd21a1354")];

pub(crate) const FILE: &str = "records.json";

const HOUR: Duration = Duration::from_secs(3_600);

/// The client is an administrator, so that it needs no prefix.
async fn connect(server: &Server) -> Client {
    Client::builder(&server.admin_url()).command_timeout(TIMEOUT).lease(HOUR).connect().await.unwrap()
}

/// Returns the slot of a job on a day in 2020.
fn slot(job: &str, day: u32) -> Slot {
    let slot = match job {
        "failed" => Slot::cron(Schedule::new("0 2 * * *", "Europe/Berlin").unwrap()),
        "recovered" => Slot::every(HOUR).unwrap(),
        _ => Slot::named("02:00 é").unwrap(),
    };
    slot.attempts(3).unwrap().retry_after(Duration::ZERO).unwrap().at(UNIX_EPOCH + HOUR * 24 * (18_300 + day))
}

async fn start(lock: &Lock, slot: &Slot) -> (Guard, OpenSlot, SlotAttempt) {
    let SlotState::Open(open) = lock.check_slot(slot).await.unwrap() else { panic!("the slot is closed") };
    let guard = lock.acquire().await.unwrap();
    let Start::Attempt(attempt) = open.start(&guard).await.unwrap() else { panic!("no attempt has started") };
    (guard, open, attempt)
}

/// Writes each kind of record with the current client, and returns the content of the file.
pub(crate) async fn record() -> String {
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

    let mut admin = server.admin().await;
    let (time, keys) = (time(&mut admin).await, dump(&mut admin).await);
    let lines = |values: Vec<Value>| values.iter().map(Value::to_string).collect::<Vec<_>>().join(",\n");
    let (keys, read) = (lines(keys), lines(read(&client).await));
    format!("{{\"time_us\": {time}, \"keys\": [\n{keys}\n], \"read\": [\n{read}\n]}}\n")
}

async fn time(admin: &mut Admin) -> i64 {
    let time = admin.call(&["TIME"]).await.array();
    time[0].int() * 1_000_000 + time[1].int()
}

async fn dump(admin: &mut Admin) -> Vec<Value> {
    let (mut names, mut stored) = (keys(admin).await, Vec::new());
    names.sort();
    for key in names {
        let (command, values) = match &*admin.call(&["TYPE", &key]).await.text() {
            "hash" => ("HSET", admin.call(&["HGETALL", &key]).await.texts()),
            "zset" => {
                let members = admin.call(&["ZRANGE", &key, "0", "-1", "WITHSCORES"]).await.texts();
                ("ZADD", members.into_iter().rev().collect())
            }
            _ => ("SET", vec![admin.call(&["GET", &key]).await.text()]),
        };
        let ttl_ms = admin.call(&["PTTL", &key]).await.int();
        stored.push(json!({"command": command, "key": key, "ttl_ms": ttl_ms, "values": values}));
    }
    stored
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
async fn restore((version, digest): (&str, &str)) -> (Server, Client, Value) {
    let text = fs::read_to_string(root().join(version).join(FILE)).unwrap();
    assert_eq!(sha1(&text), digest, "{version}/{FILE} has changed");
    let (file, server) = (serde_json::from_str::<Value>(&text).unwrap(), Server::dedicated().await);
    let mut admin = server.admin().await;
    let age = time(&mut admin).await - file["time_us"].as_i64().unwrap();
    for stored in file["keys"].as_array().unwrap() {
        let [command, key] = ["command", "key"].map(|field| stored[field].as_str().unwrap());
        // Shared holds would have expired, so their ends, `e<us>`, and the scores of their numbers move to the present.
        let marker = if command == "ZADD" { "" } else { "e" };
        let shift = |word: &str| match word.strip_prefix(marker).map(str::parse::<i64>) {
            Some(Ok(time)) if time > 1 << 50 => format!("{marker}{}", time + age),
            _ => word.to_owned(),
        };
        let values = stored["values"].as_array().unwrap().iter().map(|value| value.as_str().unwrap());
        let values: Vec<_> =
            values.map(|value| value.split(' ').map(shift).collect::<Vec<_>>().join(" ")).collect();
        let words: Vec<_> = [command, key].into_iter().chain(values.iter().map(String::as_str)).collect();
        assert_eq!(admin.call(&words).await.error(), None);
        admin.call(&["PEXPIRE", key, &stored["ttl_ms"].to_string()]).await;
    }
    let client = connect(&server).await;
    (server, client, file["read"].clone())
}

#[tokio::test]
async fn stored_records_are_read_as_their_release_read_them() {
    for release in RELEASES {
        let (_server, client, expected) = restore(release).await;
        assert_eq!(json!(read(&client).await), expected);
    }
}

#[tokio::test]
async fn a_stored_job_continues_with_its_next_attempt() {
    for release in RELEASES {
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
    for release in RELEASES {
        let (_server, client, _) = restore(release).await;
        let permits = client.numbered_permits("numbered", 4).unwrap();
        for hold in permits.inspect().await.unwrap().holds() {
            assert_eq!(permits.request_stop(hold, "why").await.unwrap(), StopOutcome::Requested);
        }
        let (first, second) = (permits.acquire().await.unwrap(), permits.acquire().await.unwrap());
        assert_eq!((first.number(), second.number(), permits.inspect().await.unwrap().used()), (3, 0, 4));
    }
}
