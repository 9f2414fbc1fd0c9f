//! `list` and `show`, with leasehold, Redisson and `SET NX` locks. Their output must be safe for terminals
//! and JSON parsers whatever the server contains.

use std::collections::BTreeMap;
use std::time::Duration;

use leasehold::{Client, Guard, Outcome};
use leasehold_testkit::{ACL_RULE, Admin, Server, stats};
use serde_json::Value;
use tokio::process::Command;

use crate::support::{Output, client, execute, leasehold};

pub(crate) const REDISSON: &str = "0b1c7e6e-0000-4000-8000-000000000001:42";

/// Contains C0 and C1 control characters and a bidirectional override.
pub(crate) const CONTROL_CHARS: &str = "x\u{1b}[2J\u{9b}31m\u{202e}\r\n\"y";

/// Returns the command for a user who may run `SCAN`, which the lock user may not.
pub(crate) fn leasehold_as_admin(server: &Server, arguments: &[&str]) -> Command {
    let mut command = leasehold(server, arguments);
    command.env("REDIS_URL", server.admin_url());
    command
}

/// Creates locks of every kind and some other keys, all under the server's prefix.
pub(crate) async fn populate(server: &Server, admin: &mut Admin) -> Guard {
    let client =
        Client::builder(&server.url()).prefix(server.prefix()).label("web-3").connect().await.unwrap();
    let guard = client.lock("orders:{42}").unwrap().acquire().await.unwrap();
    let mut call = async |arguments: &[&str]| admin.call(arguments).await;
    let key = |name: &str| format!("{}{name}", server.prefix());
    call(&["HSET", &key("java"), REDISSON, "1"]).await;
    call(&["PEXPIRE", &key("java"), "60000"]).await;
    call(&["SET", &key("my-lock"), "me", "NX", "PX", "60000"]).await;
    // Any client with write access can store control characters.
    call(&[
        "HSET",
        &key(CONTROL_CHARS),
        REDISSON,
        "1",
        "owner",
        &format!("o{REDISSON}"),
        "f",
        "t7 s1 l30000",
    ])
    .await;
    call(&["HSET", &key(CONTROL_CHARS), "who", &format!("p1@{CONTROL_CHARS}/{CONTROL_CHARS}")]).await;
    call(&["SET", &key(&format!("lock{CONTROL_CHARS}")), CONTROL_CHARS]).await;
    // Keys that are not locks.
    call(&["HSET", &key("user"), "owner", "me", "name", "x"]).await;
    call(&["SET", &key("cache"), "x"]).await;
    call(&["RPUSH", &key("list"), "x"]).await;
    guard
}

pub(crate) fn rows(output: &Output) -> BTreeMap<String, Value> {
    assert_eq!((output.code, &*output.err), (Some(0), ""), "{output:?}");
    assert_no_control_chars(&output.out);
    let rows = output.out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    rows.map(|row| (row["name"].as_str().unwrap().to_owned(), row)).collect()
}

/// Asserts that `text` cannot move the cursor, set a colour or change the text direction.
pub(crate) fn assert_no_control_chars(text: &str) {
    let active = |c: char| (c.is_control() && c != '\n') || c == '\u{202e}';
    assert!(!text.contains(active), "{text:?}");
}

#[tokio::test]
async fn list_shows_only_locks_with_their_holders() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let guard = populate(&server, &mut admin).await;

    let all = rows(&execute(&mut leasehold_as_admin(&server, &["list", "--json"])).await);
    let control_name = format!("lock{CONTROL_CHARS}");
    assert_eq!(
        all.keys().map(String::as_str).collect::<Vec<_>>(),
        ["java", &control_name, "my-lock", "orders:{42}", CONTROL_CHARS]
    );
    let held = &all["orders:{42}"];
    assert_eq!(held["state"], "held");
    assert_eq!(held["label"], "web-3");
    assert_eq!(held["token"], guard.token().sequence());
    assert_eq!(held["owner"], guard.owner_id());
    assert_eq!((&all["java"]["state"], &all["java"]["owner"]), (&"redisson".into(), &REDISSON.into()));
    assert_eq!((&all["my-lock"]["state"], &all["my-lock"]["owner"]), (&"foreign".into(), &"string".into()));
    assert_eq!(all[CONTROL_CHARS]["label"], CONTROL_CHARS);
    assert_eq!(all[CONTROL_CHARS]["no_expiry"], true);

    // With a pattern, every matching key is listed.
    let named = rows(&execute(&mut leasehold_as_admin(&server, &["list", "--json", "[cl]*"])).await);
    assert_eq!(named.keys().map(String::as_str).collect::<Vec<_>>(), ["cache", "list", &control_name]);

    let table = execute(&mut leasehold_as_admin(&server, &["list"])).await;
    assert_no_control_chars(&table.out);
    assert_eq!(table.out.lines().count(), 6, "a header and one line per lock: {table:?}");
    assert!(table.out.contains("web-3 (process "), "{table:?}");
    assert!(guard.is_held());
}

#[tokio::test]
async fn show_describes_each_kind_of_lock() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let guard = populate(&server, &mut admin).await;
    for (name, code, expected) in [
        ("orders:{42}", 0, "held by web-3 (process "),
        ("java", 0, "held by Redisson "),
        ("my-lock", 0, "holds a value that is not a leasehold or Redisson lock"),
        ("cache", 0, "holds a value that is not a leasehold or Redisson lock"),
        ("unused", 1, "unused is free"),
        (CONTROL_CHARS, 0, "held by"),
    ] {
        let output = execute(&mut leasehold(&server, &["show", name])).await;
        assert_eq!(output.code, Some(code), "{output:?}");
        assert!(output.out.contains(expected), "{output:?}");
        assert_no_control_chars(&output.out);
        let json = execute(&mut leasehold(&server, &["show", "--json", name])).await;
        assert_no_control_chars(&json.out);
        let row: Value = serde_json::from_str(&json.out).unwrap();
        assert_eq!((json.code, &row["name"]), (Some(code), &name.into()));
    }
    assert!(guard.is_held());
}

/// A lock inspection reports these as foreign hashes, without details if they have many holds.
#[tokio::test]
async fn other_primitives_are_identified_and_never_deleted_whole() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 99).unwrap();
    let table = client.rw_lock("table").unwrap();
    let gate = client.latch("gate").unwrap();
    let mut guards = vec![table.read().await.unwrap()];
    for _ in 0..20 {
        guards.push(pool.acquire().await.unwrap());
    }
    assert!(gate.try_close(3).await.unwrap().is_ok());

    let all = rows(&execute(&mut leasehold_as_admin(&server, &["list", "--json"])).await);
    let states = all.iter().map(|(name, row)| (name.as_str(), row["state"].as_str().unwrap()));
    assert_eq!(states.collect::<Vec<_>>(), [("gate", "latch"), ("pool", "semaphore"), ("table", "rwlock")]);
    for (name, kind) in [("gate", "a latch"), ("pool", "a semaphore"), ("table", "a read-write lock")] {
        let shown = execute(&mut leasehold(&server, &["show", name])).await;
        assert_eq!((shown.code, shown.out.contains(kind)), (Some(0), true), "{shown:?}");
    }
    for (name, cause) in [("gate", "a latch"), ("pool", "20 holders")] {
        let forced = execute(&mut leasehold(&server, &["force-release", name, "--seen"])).await;
        assert_eq!((forced.code, forced.err.contains(cause)), (Some(1), true), "{forced:?}");
    }
    assert_eq!((pool.inspect().await.unwrap().used(), gate.count().await.unwrap()), (20, 3));
    assert_eq!(table.inspect().await.unwrap().used(), 1);
}

#[tokio::test]
async fn list_scans_many_keys_in_small_steps() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let guard = client.lock("needle").unwrap().acquire().await.unwrap();
    let script = "for i = 1, 10000 do redis.call('SET', ARGV[1] .. i, 'x') redis.call('HSET', ARGV[1] .. 'h' .. i, 'name', 'x') end";
    admin.call(&["EVAL", script, "0", server.prefix()]).await;
    let before = stats(&mut admin).await;
    let found = rows(&execute(&mut leasehold_as_admin(&server, &["list", "--json"])).await);
    assert_eq!(found.keys().collect::<Vec<_>>(), ["needle"]);
    let after = stats(&mut admin).await;
    let count = |command: &str| after.of(command) - before.of(command);
    // Two passes over 20,000 keys, at about 500 keys per step.
    assert!(count("scan") >= 80, "{}", count("scan"));
    assert_eq!(count("keys"), 0);
    // Redis 6.0 has no `HRANDFIELD`, so small hashes are read in full.
    assert_eq!(count("hgetall") == 0, server.version_number() >= (6, 2));
    assert!(guard.is_held());
}

/// Messages from the library also contain lock and holder names.
#[tokio::test]
async fn log_lines_escape_control_characters_in_both_formats() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let guard = populate(&server, &mut admin).await;
    for format in ["text", "json"] {
        let output =
            execute(&mut leasehold(&server, &["--log", format, "run", "-n", CONTROL_CHARS, "true"])).await;
        assert_eq!(output.code, Some(75), "{output:?}");
        assert_no_control_chars(&output.err);
        assert_eq!(output.err.lines().count(), 1, "{output:?}");
        if format == "json" {
            let event: Value = serde_json::from_str(&output.err).unwrap();
            assert!(event["message"].as_str().unwrap().contains(CONTROL_CHARS), "{event}");
        }
    }
    drop(guard);
}

/// `list` identifies a lock by one random field, so every field of a resting lock must be recognised.
#[tokio::test]
async fn list_shows_all_resting_locks() {
    let server = Server::start().await;
    let client = client(&server).await;
    for n in 0..30 {
        let lock = client.lock(&format!("job-{n}")).unwrap().min_hold(Duration::from_secs(600)).unwrap();
        assert_eq!(lock.acquire().await.unwrap().release().await.unwrap(), Outcome::Released);
    }
    let all = rows(&execute(&mut leasehold_as_admin(&server, &["list", "--json"])).await);
    assert_eq!(all.len(), 30);
    assert!(all.values().all(|row| row["state"] == "resting"), "{all:?}");
}

#[tokio::test]
async fn list_and_show_do_not_read_large_values() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let key = |name: &str| format!("{}{name}", server.prefix());
    let large = "x".repeat(1 << 20);
    let script = "for i = 1, 20000 do redis.call('HSET', KEYS[1], ARGV[1] .. i, '1') end";
    admin.call(&["SET", &key("string-lock"), &large]).await;
    admin.call(&["HSET", &key("long-name"), &large, "1"]).await;
    admin.call(&["HSET", &key("long-owner"), "owner", &large]).await;
    admin.call(&["EVAL", script, "1", &key("many"), REDISSON]).await;

    let before = stats(&mut admin).await;
    let locks = rows(&execute(&mut leasehold_as_admin(&server, &["list", "--json"])).await);
    assert_eq!(locks.keys().collect::<Vec<_>>(), ["string-lock"]);
    assert_eq!(rows(&execute(&mut leasehold_as_admin(&server, &["list", "--json", "*"])).await).len(), 4);
    for name in ["string-lock", "long-name", "long-owner", "many"] {
        assert_eq!(execute(&mut leasehold(&server, &["show", name])).await.code, Some(0));
    }
    let commands = stats(&mut admin).await - before;
    assert_eq!(["get", "hgetall", "hrandfield"].map(|command| commands.of(command)), [0, 0, 0]);
}

#[tokio::test]
async fn list_works_for_a_user_who_may_not_measure_values() {
    let rule = format!("{ACL_RULE} +scan -strlen -getrange -hstrlen -memory -unlink");
    let server = Server::builder().acl(&rule).dedicated().start().await;
    let _guard = populate(&server, &mut server.admin().await).await;
    let restricted = rows(&execute(&mut leasehold(&server, &["list", "--json"])).await);
    assert_eq!(restricted.len(), 5, "{restricted:?}");
    assert_eq!(restricted["java"]["state"], "redisson");
    assert_eq!(restricted["my-lock"]["owner"], "string");
}
