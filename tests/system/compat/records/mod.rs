//! The records of jobs and holds that each release wrote, in `<version>/records.json`.
//!
//! `keys` has the command that recreates each key, `time_us` is when they were written, and `read` is how the release
//! itself read them. These fields have the cases of `v0_3`. The object `since_0_4` has the same fields for the cases of
//! `v0_4`. Never edit the file to make a test pass.

mod v0_3;
mod v0_4;

use std::fs;
use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::{Admin, Server, keys};
use serde_json::{Value, json};

use crate::compat::snapshot::{root, sha1};
use crate::compat::timeout::TIMEOUT;

/// Each release that has these records, and the SHA-1 of its file. Entries are only ever added.
const RELEASES: &[(&str, &str)] = &[
    ("0.3.0", "f0e6c9272c5f8d21ef59ff893b5ff80fd21a1354"),
    ("0.4.0", "7f0ac5b75cbfa9e6cfa7ebdf61315c8f7348be9f"),
];

pub(crate) const FILE: &str = "records.json";

const HOUR: Duration = Duration::from_secs(3_600);

/// Writes each kind of record with the current client, and returns the content of the file.
pub(crate) async fn record() -> String {
    format!("{{{}, \"since_0_4\": {{{}}}}}\n", v0_3::record().await, v0_4::record().await)
}

/// Reads the file of a release. Panics if it is missing or has changed.
fn load((version, digest): (&str, &str)) -> Value {
    let text = fs::read_to_string(root().join(version).join(FILE)).unwrap();
    assert_eq!(sha1(&text), digest, "{version}/{FILE} has changed");
    serde_json::from_str(&text).unwrap()
}

/// The client is an administrator, so that it needs no prefix.
async fn connect(server: &Server) -> Client {
    Client::builder(&server.admin_url()).command_timeout(TIMEOUT).lease(HOUR).connect().await.unwrap()
}

/// Returns the fields `time_us`, `keys` and `read`, with one line for each key and for each element of `read`.
async fn describe_server(server: &Server, read: Vec<Value>) -> String {
    let lines = |values: Vec<Value>| values.iter().map(Value::to_string).collect::<Vec<_>>().join(",\n");
    let time = time(server).await;
    let keys = lines(dump(&mut server.admin().await).await);
    format!("\"time_us\": {time}, \"keys\": [\n{keys}\n], \"read\": [\n{}\n]", lines(read))
}

/// Returns the server's time in microseconds.
async fn time(server: &Server) -> i64 {
    let time = server.admin().await.call(&["TIME"]).await.array();
    time[0].int() * 1_000_000 + time[1].int()
}

async fn dump(admin: &mut Admin) -> Vec<Value> {
    let mut names = keys(admin).await;
    let mut stored = Vec::new();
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

/// Recreates the keys of a file. `adjust` receives each key's command and one of its values, and returns the value to
/// write.
async fn write_keys(server: &Server, keys: &Value, adjust: impl Fn(&str, &str) -> String) {
    let mut admin = server.admin().await;
    for stored in keys.as_array().unwrap() {
        let [command, key] = ["command", "key"].map(|field| stored[field].as_str().unwrap());
        let values = stored["values"].as_array().unwrap();
        let values: Vec<_> = values.iter().map(|value| adjust(command, value.as_str().unwrap())).collect();
        let words: Vec<_> = [command, key].into_iter().chain(values.iter().map(String::as_str)).collect();
        assert_eq!(admin.call(&words).await.error(), None);
        admin.call(&["PEXPIRE", key, &stored["ttl_ms"].to_string()]).await;
    }
}
