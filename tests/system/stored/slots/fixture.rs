//! The slot records in `slots.json`, which 0.2.0 wrote.
//!
//! The file is an array of cases. `call` describes a call of `once`, `keys` holds what it left on the server, and
//! `success` is how the release itself read the record. Never edit the file to make a test pass.

use std::time::Duration;

use leasehold::{Client, Lock, Slot, Success};
use leasehold_testkit::Server;
use serde_json::{Value, json};

use super::{micros, millis};
use crate::support::TIMEOUT;

pub(super) fn cases() -> Vec<Value> {
    serde_json::from_str(include_str!("slots.json")).unwrap()
}

/// Returns the lock and the slot of a call. The client is an administrator, so that it needs no prefix.
pub(super) async fn open(server: &Server, call: &Value) -> (Lock, Slot) {
    let mut builder = Client::builder(&server.admin_url()).command_timeout(TIMEOUT);
    if let Some(prefix) = call["prefix"].as_str() {
        builder = builder.prefix(prefix);
    }
    let mut lock = builder.connect().await.unwrap().lock(call["lock"].as_str().unwrap()).unwrap();
    if let Some(label) = call["label"].as_str() {
        lock = lock.label(label).unwrap();
    }
    if call["anonymous"] == true {
        lock = lock.anonymous();
    }
    let duration = |field: &str| call[field].as_u64().map(Duration::from_millis);
    let mut slot = match duration("period_ms") {
        Some(period) => Slot::every(period).unwrap(),
        None => Slot::named(call["name"].as_str().unwrap(), leasehold_tests::WEEK).unwrap(),
    };
    if let Some(retention) = duration("retention_ms") {
        slot = slot.retention(retention).unwrap();
    }
    (lock, slot)
}

/// Returns every fact of a success that does not depend on when it is read.
pub(super) fn describe(success: &Success) -> Value {
    let holder = success.holder();
    json!({
        "slot_name": success.slot_name(),
        "period_us": success.period().map(|period| [micros(period.start), micros(period.end)]),
        "finished_us": micros(success.finished_at()),
        "token": success.token(),
        "owner": holder.owner(),
        "since_us": holder.since().map(micros),
        "held_for_ms": holder.held_for().map(millis),
        "lease_ms": holder.lease().map(millis),
        "label": holder.label(),
        "host": holder.host(),
        "process": holder.process(),
    })
}
