//! Looking in from outside: at this library's locks, at Redisson's record, at a value by `SET NX`; and
//! whatever is written there, a terminal and a JSON parser read it in peace.

use std::collections::BTreeMap;
use std::time::Duration;

use leasehold::{Client, Guard, Outcome};
use leasehold_testkit::{Admin, RULE, Server, stats};
use serde_json::Value;
use tokio::process::Command;

use crate::support::{Told, client, leasehold, told};

const REDISSON: &str = "0b1c7e6e-0000-4000-8000-000000000001:42";

/// Active characters of three kinds: old, new, and one that turns the text around.
pub(crate) const NASTY: &str = "x\u{1b}[2J\u{9b}31m\u{202e}\r\n\"y";

/// As a user who may walk over keys, which locks do not need.
pub(crate) fn open(server: &Server, arguments: &[&str]) -> Command {
    let mut command = leasehold(server, arguments);
    command.env("REDIS_URL", server.open_url());
    command
}

/// Locks of every kind among other keys, all under the prefix.
pub(crate) async fn fill(server: &Server, admin: &mut Admin) -> Guard {
    let client =
        Client::builder(&server.url()).prefix(server.prefix()).label("web-3").connect().await.unwrap();
    let guard = client.lock("orders:{42}").unwrap().acquire().await.unwrap();
    let mut call = async |words: &[&str]| admin.call(words).await;
    let key = |name: &str| format!("{}{name}", server.prefix());
    call(&["HSET", &key("java"), REDISSON, "1"]).await;
    call(&["PEXPIRE", &key("java"), "60000"]).await;
    call(&["SET", &key("my-lock"), "me", "NX", "PX", "60000"]).await;
    // Whoever can write can write this.
    call(&["HSET", &key(NASTY), REDISSON, "1", "owner", &format!("o{REDISSON}"), "f", "t7 s1 l30000"]).await;
    call(&["HSET", &key(NASTY), "who", &format!("p1@{NASTY}/{NASTY}")]).await;
    call(&["SET", &key(&format!("lock{NASTY}")), NASTY]).await;
    // No locks.
    call(&["HSET", &key("user"), "owner", "me", "name", "x"]).await;
    call(&["SET", &key("cache"), "x"]).await;
    call(&["RPUSH", &key("list"), "x"]).await;
    guard
}

fn rows(told: &Told) -> BTreeMap<String, Value> {
    assert_eq!((told.code, &*told.err), (Some(0), ""), "{told:?}");
    harmless(&told.out);
    let rows = told.out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    rows.map(|row| (row["name"].as_str().unwrap().to_owned(), row)).collect()
}

/// Nothing in it moves a cursor, sets a colour or turns a line around.
pub(crate) fn harmless(text: &str) {
    let active = |c: char| (c.is_control() && c != '\n') || c == '\u{202e}';
    assert!(!text.contains(active), "{text:?}");
}

#[tokio::test]
async fn list_tells_locks_from_other_keys_and_shows_whose_they_are() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let guard = fill(&server, &mut admin).await;

    let all = rows(&told(&mut open(&server, &["list", "--json"])).await);
    let evil = format!("lock{NASTY}");
    assert_eq!(
        all.keys().map(String::as_str).collect::<Vec<_>>(),
        ["java", &evil, "my-lock", "orders:{42}", NASTY]
    );
    let ours = &all["orders:{42}"];
    assert_eq!(ours["state"], "held");
    assert_eq!(ours["label"], "web-3");
    assert_eq!(ours["token"], guard.token().sequence());
    assert_eq!(ours["owner"], guard.owner_id());
    assert_eq!((&all["java"]["state"], &all["java"]["owner"]), (&"redisson".into(), &REDISSON.into()));
    assert_eq!(
        (&all["my-lock"]["state"], &all["my-lock"]["owner"]),
        (&"foreign".into(), &"string: me".into())
    );
    assert_eq!(all[NASTY]["label"], NASTY);
    assert_eq!(all[NASTY]["no_expiry"], true);

    // Whatever a pattern names is shown.
    let named = rows(&told(&mut open(&server, &["list", "--json", "[cl]*"])).await);
    assert_eq!(named.keys().map(String::as_str).collect::<Vec<_>>(), ["cache", "list", &evil]);

    let table = told(&mut open(&server, &["list"])).await;
    harmless(&table.out);
    assert_eq!(table.out.lines().count(), 6, "a line for each: {table:?}");
    assert!(table.out.contains("web-3 (process "), "{table:?}");
    assert!(guard.is_held());
}

#[tokio::test]
async fn show_shows_one_lock_of_any_kind() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let guard = fill(&server, &mut admin).await;
    for (name, code, says) in [
        ("orders:{42}", 0, "held by web-3 (process "),
        ("java", 0, "held by Redisson "),
        ("my-lock", 0, "holds a value that no lock library wrote"),
        ("cache", 0, "holds a value that no lock library wrote"),
        ("nobody", 1, "nobody is free"),
        (NASTY, 0, "held by"),
    ] {
        let words = told(&mut leasehold(&server, &["show", name])).await;
        assert_eq!(words.code, Some(code), "{words:?}");
        assert!(words.out.contains(says), "{words:?}");
        harmless(&words.out);
        let json = told(&mut leasehold(&server, &["show", "--json", name])).await;
        harmless(&json.out);
        let row: Value = serde_json::from_str(&json.out).unwrap();
        assert_eq!((json.code, &row["name"]), (Some(code), &name.into()));
    }
    assert!(guard.is_held());
}

/// A lock sees a foreign hash there, and of one with many holds nothing but that.
#[tokio::test]
async fn other_kinds_of_this_library_are_named_and_not_ended() {
    let server = Server::start().await;
    let client = client(&server).await;
    let (pool, table) = (client.semaphore("pool", 99).unwrap(), client.rw_lock("table").unwrap());
    let gate = client.latch("gate").unwrap();
    let mut guards = vec![table.read().await.unwrap()];
    for _ in 0..20 {
        guards.push(pool.acquire().await.unwrap());
    }
    assert!(gate.close(3).await.unwrap());

    let all = rows(&told(&mut open(&server, &["list", "--json"])).await);
    let states = all.iter().map(|(name, row)| (name.as_str(), row["state"].as_str().unwrap()));
    assert_eq!(states.collect::<Vec<_>>(), [("gate", "latch"), ("pool", "semaphore"), ("table", "rwlock")]);
    for (name, kind) in [("gate", "a latch"), ("pool", "a semaphore"), ("table", "a read-write lock")] {
        let shown = told(&mut leasehold(&server, &["show", name])).await;
        assert_eq!((shown.code, shown.out.contains(kind)), (Some(0), true), "{shown:?}");
        let forced = told(&mut leasehold(&server, &["force-release", name, "--seen"])).await;
        assert_eq!((forced.code, forced.err.contains(kind)), (Some(1), true), "{forced:?}");
    }
    assert_eq!((pool.inspect().await.unwrap().used(), gate.count().await.unwrap()), (20, 3));
    assert_eq!(table.inspect().await.unwrap().used(), 1);
}

#[tokio::test]
async fn list_walks_over_many_keys_in_small_steps() {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let guard = client.lock("needle").unwrap().acquire().await.unwrap();
    let fill = "for i = 1, 10000 do redis.call('SET', ARGV[1] .. i, 'x') redis.call('HSET', ARGV[1] .. 'h' .. i, 'name', 'x') end";
    admin.call(&["EVAL", fill, "0", server.prefix()]).await;
    let before = stats(&mut admin).await;
    let found = rows(&told(&mut open(&server, &["list", "--json"])).await);
    assert_eq!(found.keys().collect::<Vec<_>>(), ["needle"]);
    let after = stats(&mut admin).await;
    let count = |command: &str| after.of(command) - before.of(command);
    // Two walks over 20,000 keys, of 500 or fewer a step.
    assert!(count("scan") >= 80, "{}", count("scan"));
    assert_eq!((count("keys"), count("hgetall")), (0, 0));
    assert!(guard.is_held());
}

/// The library's own words name locks and holders too.
#[tokio::test]
async fn messages_are_harmless_in_both_forms() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let guard = fill(&server, &mut admin).await;
    for form in ["text", "json"] {
        let told = told(&mut leasehold(&server, &["--log", form, "run", "-n", NASTY, "true"])).await;
        assert_eq!(told.code, Some(75), "{told:?}");
        harmless(&told.err);
        assert_eq!(told.err.lines().count(), 1, "{told:?}");
        if form == "json" {
            let event: Value = serde_json::from_str(&told.err).unwrap();
            assert!(event["message"].as_str().unwrap().contains(NASTY), "{event}");
        }
    }
    drop(guard);
}

/// Each is told by one of its fields, which the server picks.
#[tokio::test]
async fn list_shows_all_locks_that_rest() {
    let server = Server::start().await;
    let client = client(&server).await;
    for n in 0..30 {
        let lock = client.lock(&format!("job-{n}")).unwrap().min_hold(Duration::from_secs(600)).unwrap();
        assert_eq!(lock.acquire().await.unwrap().release().await.unwrap(), Outcome::Released);
    }
    let all = rows(&told(&mut open(&server, &["list", "--json"])).await);
    assert_eq!(all.len(), 30);
    assert!(all.values().all(|row| row["state"] == "resting"), "{all:?}");
}

#[tokio::test]
async fn list_and_show_do_not_read_large_values() {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let key = |name: &str| format!("{}{name}", server.prefix());
    let large = "x".repeat(1 << 20);
    let fill = "for i = 1, 20000 do redis.call('HSET', KEYS[1], ARGV[1] .. i, '1') end";
    admin.call(&["SET", &key("string-lock"), &large]).await;
    admin.call(&["HSET", &key("long-name"), &large, "1"]).await;
    admin.call(&["HSET", &key("long-owner"), "owner", &large]).await;
    admin.call(&["EVAL", fill, "1", &key("many"), REDISSON]).await;

    let before = stats(&mut admin).await;
    let locks = rows(&told(&mut open(&server, &["list", "--json"])).await);
    assert_eq!(locks.keys().collect::<Vec<_>>(), ["string-lock"]);
    assert_eq!(rows(&told(&mut open(&server, &["list", "--json", "*"])).await).len(), 4);
    for name in ["string-lock", "long-name", "long-owner", "many"] {
        assert_eq!(told(&mut leasehold(&server, &["show", name])).await.code, Some(0));
    }
    let ran = stats(&mut admin).await - before;
    assert_eq!(["get", "hgetall", "hrandfield"].map(|command| ran.of(command)), [0, 0, 0]);
}

#[tokio::test]
async fn list_works_for_a_user_who_may_not_measure_values() {
    let rule = format!("{RULE} +scan +hrandfield -strlen -getrange -hstrlen -memory -unlink");
    let server = Server::builder().acl(&rule).own().start().await;
    let _guard = fill(&server, &mut server.admin().await).await;
    let restricted = rows(&told(&mut leasehold(&server, &["list", "--json"])).await);
    assert_eq!(restricted.len(), 5, "{restricted:?}");
    assert_eq!(restricted["java"]["state"], "redisson");
    assert_eq!(restricted["my-lock"]["owner"], "string: me");
}
