//! Inspection is harmless and complete: it hides application data, finds every lock and reports what it cannot read.

use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::{ACL_RULE, Server};
use serde_json::{Value, json};

use crate::inspect::{REDISSON, leasehold_as_admin, rows};
use crate::support::{client, execute, leasehold, read_until};

/// Returns the first line that a command prints.
async fn first_line(server: &Server, arguments: &[&str]) -> String {
    let mut child = leasehold_as_admin(server, arguments).spawn().unwrap();
    read_until(&mut child.stdout, "\n").await
}

#[tokio::test]
async fn values_are_printed_only_on_request() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let key = |name: &str| format!("{}{name}", server.prefix());
    for name in ["user:42:unlock_code", "blocked:7", "dblock", "lock{"] {
        admin.call(&["SET", &key(name), "s3cret"]).await;
    }
    admin.call(&["HSET", &key("profile"), "s3cret", "s3cret"]).await;
    assert_eq!(
        execute(&mut leasehold_as_admin(&server, &["list", "--json"])).await.names(),
        ["dblock", "lock{"]
    );
    for arguments in
        [&["list"][..], &["list", "--json", "*"], &["show", "profile"], &["show", "--json", "lock{"]]
    {
        let mut command = leasehold_as_admin(&server, arguments);
        let hidden = execute(&mut command).await;
        assert_eq!((hidden.code, hidden.out.contains("s3cret")), (Some(0), false), "{hidden:?}");
        let shown = execute(command.arg("--values")).await;
        assert!(shown.out.contains("s3cret"), "{shown:?}");
    }
    assert!(!first_line(&server, &["watch", "dblock"]).await.contains("s3cret"));
    assert!(first_line(&server, &["watch", "dblock", "--values"]).await.contains("string: s3cret"));
}

#[tokio::test]
async fn locks_are_listed_whatever_their_name() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let long = "n".repeat(70_000);
    let names = ["a{b", "job[1]", &long, "x{a}:count", "x{a}:queue"];
    for name in names {
        admin.call(&["HSET", &format!("{}{name}", server.prefix()), REDISSON, "1"]).await;
    }
    admin.call(&["EVAL", r"redis.call('SET', ARGV[1] .. 'z-lock\255', 'x')", "0", server.prefix()]).await;
    // Its token counter is a side key, which is not listed.
    let lock = client(&server).await.lock("lock{1}").unwrap();
    let _released = lock.acquire().await.unwrap().release().await.unwrap();

    for arguments in [&["list", "--json"][..], &["list", "--json", "*"]] {
        let all = rows(&execute(&mut leasehold_as_admin(&server, arguments)).await);
        assert!(all.keys().eq(names.iter().chain(&[r"z-lock\xff"])), "{arguments:?}: {} rows", all.len());
        assert!(names.iter().all(|name| all[*name]["state"] == "redisson"));
    }
    let table = execute(&mut leasehold_as_admin(&server, &["list"])).await;
    assert!(table.code == Some(0) && table.out.len() < 2 * long.len(), "{}", table.err);
    assert_eq!(
        execute(&mut leasehold_as_admin(&server, &["list", "--json", "job[1]"])).await.names(),
        ["job[1]"]
    );
    // This user may not scan.
    for (pattern, found) in [("a{b", &["a{b"][..]), (r"job\[1\]", &["job[1]"]), ("unused", &[])] {
        let exact = rows(&execute(&mut leasehold(&server, &["list", "--json", pattern])).await);
        assert_eq!(exact.keys().collect::<Vec<_>>(), found);
    }
}

#[tokio::test]
async fn every_command_accepts_any_name() {
    let server = Server::start().await;
    let run = async |arguments: &[&str]| {
        let output = execute(&mut leasehold_as_admin(&server, arguments)).await;
        assert_eq!(output.code, Some(0), "{arguments:?}: {output:?}");
        output
    };
    for (name, escape) in [("lock:{}", ""), ("lock{a}:queue", ":value:value")] {
        let key = format!("{}{name}{escape}", server.prefix());
        assert_eq!(run(&["run", name, "--", "printenv", "LOCK_KEY"]).await.out.trim(), key);
        let hold = run(&["acquire", name]).await.out;
        let hold = run(&["renew", hold.trim()]).await.out;
        let token = hold.split('+').next().unwrap();
        let sequence = token.parse::<leasehold::Token>().unwrap().sequence();
        assert_eq!(run(&["list", "--json"]).await.names(), [name]);
        assert_eq!(run(&["list", "--json", name]).await.names(), [name]);
        let shown: Value = serde_json::from_str(&run(&["show", "--json", name]).await.out).unwrap();
        assert_eq!((&shown["key"], &shown["token"]), (&json!(key), &json!(sequence)));
        let raised = (sequence + 60_000_000).to_string();
        run(&["fence", "raise", name, "--at-least", &raised]).await;
        assert_eq!(run(&["fence", "show", name]).await.out.trim(), raised);
        run(&["release", hold.trim()]).await;
        let next = client(&server).await.lock(name).unwrap().acquire().await.unwrap();
        assert!(next.token().sequence() > sequence + 60_000_000);
        let _released = next.release().await.unwrap();
    }
    server.admin().await.call(&["HSET", &format!("{}x{{a}}:queue", server.prefix()), REDISSON, "1"]).await;
    assert!(run(&["show", "--json", "x{a}:queue"]).await.out.contains("redisson"));
    assert_eq!(run(&["list", "--json", "x{a}:queue"]).await.names(), ["x{a}:queue"]);
}

#[tokio::test]
async fn denials_are_reported() {
    let server = Server::builder().acl(ACL_RULE).dedicated().start().await;
    let mut admin = server.admin().await;
    let _guard = client(&server).await.lock("a").unwrap().acquire().await.unwrap();
    let list = async |prefix: &str| {
        execute(
            leasehold(&server, &["list", "--json"]).env_remove("LEASEHOLD_PREFIX").args(["--prefix", prefix]),
        )
        .await
    };
    let output = list(server.prefix()).await;
    assert_eq!((output.code, output.err.contains("+scan")), (Some(77), true), "{output:?}");

    // `+hrandfield` is optional.
    admin.call(&["ACL", "SETUSER", server.user(), "+scan"]).await;
    let output = list(server.prefix()).await;
    assert_eq!((output.code, output.names()), (Some(0), vec!["a".to_owned()]), "{output:?}");

    admin.call(&["HSET", "another-team", REDISSON, "1"]).await;
    let output = list("").await;
    assert_eq!(
        (output.code, output.names()),
        (Some(77), vec![format!("{}a", server.prefix())]),
        "{output:?}"
    );
    assert!(output.err.contains("incomplete"), "{output:?}");

    admin.call(&["ACL", "SETUSER", server.user(), "-hgetall"]).await;
    let output = list(server.prefix()).await;
    assert_eq!((output.code, output.err.contains("hgetall")), (Some(77), true), "{output:?}");
}

#[tokio::test]
async fn shared_primitives_have_holders_a_mode_and_counts() {
    let server = Server::start().await;
    let client =
        Client::builder(&server.url()).prefix(server.prefix()).label("web-3").connect().await.unwrap();
    let pool = client.semaphore("pool", 4).unwrap();
    let read = client.rw_lock("read").unwrap();
    pool.resize(10).await.unwrap();
    let guards = [
        pool.acquire_many(2).await.unwrap(),
        pool.acquire().await.unwrap(),
        read.read().await.unwrap(),
        read.read().await.unwrap(),
        client.rw_lock("written").unwrap().write().await.unwrap(),
        client.semaphore("unsized", 5).unwrap().acquire().await.unwrap(),
    ];
    assert!(
        client
            .latch("gate")
            .unwrap()
            .opens_after(Duration::from_secs(600))
            .unwrap()
            .try_close(3)
            .await
            .unwrap()
            .is_ok()
    );

    let all = rows(&execute(&mut leasehold_as_admin(&server, &["list", "--json"])).await);
    let table = execute(&mut leasehold_as_admin(&server, &["list"])).await;
    let summary = |row: &Value| {
        json!([row["mode"], row["count"], row["size"], row["holders"].as_array().map(Vec::len)])
    };
    for (name, expected, text, holds) in [
        ("pool", json!([null, 3, 10, 2]), "3 of 10 permits", &guards[..2]),
        ("read", json!(["read", 2, null, 2]), "2 readers", &guards[2..4]),
        ("written", json!(["write", 1, null, 1]), "1 writer", &guards[4..5]),
        ("unsized", json!([null, 1, 5, 1]), "1 of 5 permits", &guards[5..]),
        ("gate", json!([null, 3, null, null]), "count 3", &[]),
    ] {
        assert_eq!(summary(&all[name]), expected, "{name}");
        let line = table.out.lines().find(|line| line.starts_with(name)).unwrap();
        assert!(line.contains(text) && line.contains("web-3") != holds.is_empty(), "{line}");
        let shown = execute(&mut leasehold(&server, &["show", name])).await;
        assert!(shown.out.contains(text), "{shown:?}");
        for (index, guard) in holds.iter().enumerate() {
            assert!(shown.out.contains(&guard.owner_id()), "{shown:?}");
            assert_eq!(all[name]["holders"][index]["token"], guard.token().sequence());
        }
    }
    assert_eq!(all["pool"]["holders"][0]["permits"], 2);
    for arguments in [&["show", "--json", "pool"][..], &["watch", "pool"]] {
        let row = serde_json::from_str(&first_line(&server, arguments).await).unwrap();
        assert_eq!(summary(&row), summary(&all["pool"]));
    }
}
