//! The slot records that each release wrote, frozen in `slots.json` in its archive.
//!
//! The file is an array of cases. `call` describes a call of `once`, `keys` holds what it left on the server, and
//! `success` is how the release itself read the record. Never edit the file to make a test pass.

use std::time::Duration;

use leasehold::{Client, Lock, Slot, Success};
use leasehold_testkit::{Server, keys};
use serde_json::{Value, json};

use super::{close, micros, millis};
use crate::compat::snapshot::{Snapshot, load_records};
use crate::compat::timeout::TIMEOUT;

/// Each release that has slots, and the SHA-1 of its file. Entries are only ever added.
const RELEASES: &[(&str, &str)] = &[
    ("0.2.0", "63d5dbb58dc839b9565fae338cd8f2a6d300cbc9"),
    ("0.3.0", "4ab596713948f7b0d4faff289606cfcc1d562845"),
    ("0.4.0", "009c622fcb44aadf68749c9c418a122f2a32f95f"),
    ("0.5.0", "4c15784ede0ac59114b82238ec6339508b7e20f0"),
    ("0.6.0", "79c13315feb88fc99ba8692c3fe676455602174e"),
    ("0.7.0", "29801ec3105b6348efe78c61b6ae4face9915a39"),
    ("0.8.0", "b9d18578263c6f1c57451f4b6949e5ccabae8be6"),
    ("0.13.2", "14b0ec12ff8f2922cc54c6d06e632f8bec2b05a4"),
];

pub(crate) const FILE: &str = "slots.json";

/// Returns the scripts and the cases of each release. Panics if a file is missing or has changed.
pub(super) fn all() -> Vec<(Snapshot, Vec<Value>)> {
    let load = |(version, digest): (&str, &str)| {
        (Snapshot::of(version), serde_json::from_value(load_records(version, FILE, digest)).unwrap())
    };
    RELEASES.iter().copied().map(load).collect()
}

fn calls() -> Vec<Value> {
    let mut calls = vec![
        json!({"lock": "report", "name": "2031-05-17"}),
        json!({"lock": "report", "name": "anonymous", "anonymous": true}),
        json!({"lock": "report", "name": "labelled", "label": "eu/west 1|b@c 100% é"}),
        json!({"lock": "report", "name": "kept", "retention_ms": 7_776_000_000_u64}),
        json!({"lock": "report", "name": "prefixed", "prefix": "app:"}),
        json!({"lock": "report", "period_ms": 1_500}),
        json!({"lock": "report", "period_ms": 900_000, "label": "nightly"}),
        json!({"lock": "report", "period_ms": 86_400_000, "anonymous": true}),
        json!({"lock": "report", "period_ms": 604_800_000, "retention_ms": 3_600_000}),
    ];
    let longest = "é".repeat(128);
    for name in ["02:00 100%", "%3A", "a|b {c} +=/\"\\", "\0\t\r\n\x7f", "夜間🌙", "period=0+1000", &longest]
    {
        calls.push(json!({"lock": "report", "name": name}));
    }
    // Each layout of keys, and a name that is not ASCII.
    for lock in ["a{b}c", "{a}", "{a}:fence", "{a}:queue:value", "a{}", "}{", "nightly report: 夜"] {
        calls.push(json!({"lock": lock, "name": "02:00"}));
        calls.push(json!({"lock": lock, "period_ms": 3_600_000}));
    }
    calls
}

/// Runs each call with the current client, and returns the content of the file.
pub(crate) async fn record() -> String {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let mut cases = Vec::new();
    for call in calls() {
        let (lock, slot) = open(&server, &call).await;
        let success = close(&lock, &slot).await;
        let mut names = keys(&mut admin).await;
        let mut stored = Vec::new();
        names.sort();
        for key in names {
            // `GET` fails for other types, which are not records of a success.
            let value = admin.call(&["GET", &key]).await;
            if value.error().is_none() {
                let ttl_ms = admin.call(&["PTTL", &key]).await.int();
                stored.push(json!({"key": key, "value": value.text(), "ttl_ms": ttl_ms}));
            }
        }
        cases.push(json!({"call": call, "keys": stored, "success": describe(&success)}));
        admin.call(&["FLUSHALL"]).await;
    }
    serde_json::to_string_pretty(&cases).unwrap() + "\n"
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
        None => Slot::named(call["name"].as_str().unwrap()).unwrap(),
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
