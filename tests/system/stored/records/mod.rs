//! The records of jobs and holds that each release wrote, in `releases/<version>.json`.
//!
//! `keys` has the command that recreates each key, `time_us` is when they were written, and `read` is how the release
//! itself read them. These fields have the cases of `v0_3`. Each object `since_0_<n>` has the same fields for the
//! cases of `v0_<n>`. Never edit a file to make a test pass.
//!
//! A release needs a file only if it stores something new. Add a module with cases for that, and then run
//! `cargo test --workspace --test system -- --ignored record_release`. The tests read every file in the folder.

mod v0_3;
mod v0_4;
mod v0_5;
mod v0_6;
mod v0_7;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::{Admin, Server, keys};
use serde_json::{Value, json};

use super::time;
use crate::support::TIMEOUT;

const HOUR: Duration = Duration::from_secs(3_600);

#[tokio::test]
#[ignore = "writes the file of the current version"]
async fn record_release() {
    let since_0_3 = v0_3::record().await;
    let since_0_4 = v0_4::record().await;
    let since_0_5 = v0_5::record().await;
    let since_0_6 = v0_6::record().await;
    let since_0_7 = v0_7::record().await;
    let text = format!(
        "{{{since_0_3}, \"since_0_4\": {{{since_0_4}}}, \"since_0_5\": {{{since_0_5}}}, \
         \"since_0_6\": {{{since_0_6}}}, \"since_0_7\": {{{since_0_7}}}}}\n"
    );
    let path = folder().join(format!("{}.json", library_version()));
    assert!(!path.exists(), "{} exists already", path.display());
    fs::write(path, text).unwrap();
}

/// Reads the version of the published crates. This package has a placeholder version of its own.
fn library_version() -> &'static str {
    let (_, package) = include_str!("../../../../Cargo.toml").split_once("[workspace.package]").unwrap();
    package.lines().find_map(|line| line.strip_prefix("version = ")).unwrap().trim_matches('"')
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("system/stored/records/releases")
}

/// Parses the file of each release.
fn releases() -> Vec<Value> {
    let paths = fs::read_dir(folder()).unwrap().map(|entry| entry.unwrap().path());
    let files: Vec<_> = paths.map(|path| serde_json::from_slice(&fs::read(path).unwrap()).unwrap()).collect();
    assert!(!files.is_empty());
    files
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

/// Starts a server with the keys in `object` for each release that has it. Also returns a current client, and what the
/// release read.
async fn restore_each(object: &str) -> Vec<(Server, Client, Value)> {
    let mut restored = Vec::new();
    for stored in releases().iter().filter_map(|file| file.get(object)) {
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
