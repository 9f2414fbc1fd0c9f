//! The records of jobs and holds that each release wrote, in `records.json` in its archive.
//!
//! `keys` has the command that recreates each key, `time_us` is when they were written, and `read` is how the release
//! itself read them. These fields have the cases of `v0_3`. Each object `since_0_<n>` has the same fields for the
//! cases of `v0_<n>`. Never edit the file to make a test pass.

mod v0_3;
mod v0_4;
mod v0_5;
mod v0_6;
mod v0_7;

use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::{Admin, Server, keys};
use serde_json::{Value, json};

use crate::compat::snapshot::load_records;
use crate::compat::timeout::TIMEOUT;

/// Each release that has these records, and the SHA-1 of its file. Entries are only ever added.
const RELEASES: &[(&str, &str)] = &[
    ("0.3.0", "f0e6c9272c5f8d21ef59ff893b5ff80fd21a1354"),
    ("0.4.0", "7f0ac5b75cbfa9e6cfa7ebdf61315c8f7348be9f"),
    ("0.5.0", "f94dfeb6ccb3878a791c03bac8254a1c21c660b1"),
    ("0.6.0", "9e49e9fa732b32114db93b6347f6c7c428da5083"),
    ("0.7.0", "3e1276e09ce8d1e636b5e74ad49c278b905a2d0f"),
    ("0.8.0", "7aa7a2cddcdd1619b0563f695d334932e735df6b"),
    ("0.13.2", "de643643919db23cbd2f8192959a042d8cfe9dbd"),
];

pub(crate) const FILE: &str = "records.json";

const HOUR: Duration = Duration::from_secs(3_600);

/// Writes each kind of record with the current client, and returns the content of the file.
pub(crate) async fn record() -> String {
    let since_0_3 = v0_3::record().await;
    let since_0_4 = v0_4::record().await;
    let since_0_5 = v0_5::record().await;
    let since_0_6 = v0_6::record().await;
    let since_0_7 = v0_7::record().await;
    format!(
        "{{{since_0_3}, \"since_0_4\": {{{since_0_4}}}, \"since_0_5\": {{{since_0_5}}}, \
         \"since_0_6\": {{{since_0_6}}}, \"since_0_7\": {{{since_0_7}}}}}\n"
    )
}

/// Reads the file of a release. Panics if it is missing or has changed.
fn load((version, digest): (&str, &str)) -> Value {
    load_records(version, FILE, digest)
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

/// Starts a server with the keys in `object` for each release from `first`. Also returns a current client, and what the
/// release read.
async fn restore_since(first: &str, object: &str) -> Vec<(Server, Client, Value)> {
    let mut restored = Vec::new();
    for &release in RELEASES.iter().skip_while(|(version, _)| *version != first) {
        let stored = &load(release)[object];
        let server = Server::dedicated().await;
        let recorded_at = stored["time_us"].as_i64().unwrap();
        let moved = move_to_present(&stored.to_string(), recorded_at, time(&server).await);
        let moved: Value = serde_json::from_str(&moved).unwrap();
        write_keys(&server, &moved["keys"], |_, value| value.to_owned()).await;
        let client = connect(&server).await;
        restored.push((server, client, moved["read"].clone()));
    }
    assert!(!restored.is_empty());
    restored
}

/// Moves each time within two days of the recording, as if that had happened `now`. Otherwise the pauses and the delays
/// of retries would have ended. All times are in microseconds.
fn move_to_present(text: &str, recorded_at: i64, now: i64) -> String {
    const TWO_DAYS: u64 = 48 * 3_600_000_000;
    let runs = text.as_bytes().chunk_by(|left, right| left.is_ascii_digit() == right.is_ascii_digit());
    runs.map(|run| str::from_utf8(run).unwrap())
        .map(|run| match run.parse::<i64>() {
            Ok(time) if time.abs_diff(recorded_at) < TWO_DAYS => (time - recorded_at + now).to_string(),
            _ => run.to_owned(),
        })
        .collect()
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
