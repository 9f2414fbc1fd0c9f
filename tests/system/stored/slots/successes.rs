//! The current client reads stored successes, and stores its own under the same keys.

use leasehold::__command::SlotState;
use leasehold_testkit::{Admin, Server};
use serde_json::{Value, json};

use super::fixture::{self, describe, open};
use super::{close, micros, skip};
use crate::stored::time;

/// A key that a release wrote.
struct Stored {
    key: String,
    value: String,
    ttl_ms: u64,
}

impl Stored {
    fn all(case: &Value) -> Vec<Self> {
        let parse = |stored: &Value| Self {
            key: stored["key"].as_str().unwrap().to_owned(),
            value: stored["value"].as_str().unwrap().to_owned(),
            ttl_ms: stored["ttl_ms"].as_u64().unwrap(),
        };
        case["keys"].as_array().unwrap().iter().map(parse).collect()
    }

    /// Returns the record of the last success and that of the slot, and the slot's ID.
    fn records(case: &Value) -> (Self, Self, String) {
        let (mut last, mut slot): (Vec<_>, Vec<_>) = Self::all(case)
            .into_iter()
            .filter(|stored| stored.value.starts_with("leasehold:success "))
            .partition(|stored| stored.key.ends_with(":last-success"));
        assert_eq!((last.len(), slot.len()), (1, 1), "{case}");
        let id = slot[0].value.split(' ').nth(1).unwrap().to_owned();
        (last.remove(0), slot.remove(0), id)
    }

    /// Returns the record that the release would have written for another period.
    fn moved(&self, from: &str, to: &str) -> Self {
        Self { key: self.key.replace(from, to), value: self.value.replace(from, to), ttl_ms: self.ttl_ms }
    }

    async fn restore(&self, admin: &mut Admin) {
        let reply = admin.call(&["SET", &self.key, &self.value, "PX", &self.ttl_ms.to_string()]).await;
        assert_eq!(reply.error(), None);
    }
}

/// Restores the keys of a case on an otherwise empty server.
async fn restore(admin: &mut Admin, case: &Value) {
    admin.call(&["FLUSHALL"]).await;
    for stored in Stored::all(case) {
        stored.restore(admin).await;
    }
}

async fn assert_expires_in(admin: &mut Admin, key: &str, expected_ms: u64) {
    let ttl = admin.call(&["PTTL", key]).await.int();
    let is_close = u64::try_from(ttl).is_ok_and(|ttl| ttl.abs_diff(expected_ms) < 60_000);
    assert!(is_close, "{key} expires in {ttl} ms instead of {expected_ms}");
}

/// Returns the ID of the period that contains `time_us`.
fn period_id(length_ms: u64, time_us: u64) -> String {
    format!("period={}+{length_ms}", time_us / 1_000 / length_ms * length_ms)
}

/// Returns the time from a success to the end of its period, or zero for a named slot.
fn rest_of_period_ms(success: &Value) -> u64 {
    let end = success["period_us"][1].as_u64().unwrap_or(0);
    end.saturating_sub(success["finished_us"].as_u64().unwrap()) / 1_000
}

#[tokio::test]
async fn a_stored_last_success_is_read_whole() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    for case in fixture::cases() {
        restore(&mut admin, &case).await;
        let (lock, _) = open(&server, &case["call"]).await;
        let last = lock.last_success().await.unwrap();
        assert_eq!(last.as_ref().map(describe).as_ref(), Some(&case["success"]), "{}", case["call"]);
    }
}

#[tokio::test]
async fn a_stored_success_closes_its_slot_and_stays_unchanged() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    for case in fixture::cases() {
        let call = &case["call"];
        let (last, record, id) = Stored::records(&case);
        restore(&mut admin, &case).await;
        let (lock, slot) = open(&server, call).await;
        // The stored period is over. Its record is repeated for each period in which the calls below can begin.
        let now = time(&server).await.unsigned_abs();
        if let Some(length) = call["period_ms"].as_u64() {
            for later in 0..=60_000_u64.div_ceil(length) {
                let period = period_id(length, now + later * length * 1_000);
                record.moved(&id, &period).restore(&mut admin).await;
            }
        }

        let SlotState::Closed(checked) = lock.check_slot(&slot).await.unwrap() else {
            panic!("the slot of {call} is open")
        };
        for success in [checked, skip(&lock, &slot).await] {
            let mut expected = case["success"].clone();
            if let Some(length) = call["period_ms"].as_u64() {
                let end = micros(success.period().unwrap().end);
                assert!(end > now, "{call}");
                expected["period_us"] = json!([end - length * 1_000, end]);
            }
            assert_eq!(describe(&success), expected, "{call}");
        }
        for stored in [last, record] {
            assert_eq!(admin.call(&["GET", &stored.key]).await.text(), stored.value);
            assert_expires_in(&mut admin, &stored.key, stored.ttl_ms).await;
        }
    }
}

#[tokio::test]
async fn a_new_success_has_the_keys_and_lifetimes_of_a_stored_one() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    for case in fixture::cases() {
        let call = &case["call"];
        let (last, record, stored_id) = Stored::records(&case);
        admin.call(&["FLUSHALL"]).await;
        let (lock, slot) = open(&server, call).await;
        let success = close(&lock, &slot).await;
        let id = match call["period_ms"].as_u64() {
            Some(length) => period_id(length, micros(success.period().unwrap().start)),
            None => stored_id.clone(),
        };
        let record = record.moved(&stored_id, &id);

        let holder = success.holder();
        let expected = format!(
            "leasehold:success {id} {} {} t{} s{} l{}",
            micros(success.finished_at()),
            holder.owner(),
            success.token(),
            micros(holder.since().unwrap()),
            case["success"]["lease_ms"],
        );
        let stored = record.value.replacen(&id, "", 1);
        let (_, stored_who) = stored.split_once('|').unwrap();
        for key in [&last.key, &record.key] {
            let value = admin.call(&["GET", key]).await.text();
            let who =
                value.strip_prefix(&format!("{expected}|")).unwrap_or_else(|| panic!("{call}: {value}"));
            // The process and the host differ from those of the recording, but the label follows them.
            let label = |who: &str| who.split_once('/').map(|(_, label)| label.to_owned());
            assert_eq!(label(who), label(stored_who), "{call}");
            assert_eq!(who.is_empty(), stored_who.is_empty(), "{call}");
        }
        let ttl_ms =
            record.ttl_ms + rest_of_period_ms(&describe(&success)) - rest_of_period_ms(&case["success"]);
        assert_expires_in(&mut admin, &record.key, ttl_ms).await;
        assert_expires_in(&mut admin, &last.key, last.ttl_ms).await;
    }
}
