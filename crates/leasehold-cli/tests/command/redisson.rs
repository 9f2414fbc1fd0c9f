//! The command beside real Redisson clients and `SET NX` locks.

use std::collections::BTreeMap;

use leasehold_testkit::redisson::{Jar, JavaClient, JavaKind, Jvm};
use leasehold_testkit::{ACL_RULE, Cluster, Server, eventually};
use serde_json::{Value, json};

use crate::inspect::rows;
use crate::support::{TIMEOUT, Watch, client, execute, leasehold, leasehold_at, temp_dir, wait_for_exit};

/// Runs `list` with no prefix, so that Redisson's side keys are scanned too.
async fn list(server: &Server, pattern: &[&str]) -> BTreeMap<String, Value> {
    rows(&execute(leasehold_at(&server.admin_url(), "", &["list", "--json"]).args(pattern)).await)
}

async fn assert_java_is_listed(jvm: &'static Jvm, server: &Server) {
    let (one, two) = tokio::join!(JavaClient::connect(jvm, server), JavaClient::connect(jvm, server));
    let mut owners = BTreeMap::<_, Vec<_>>::new();
    let holds = [(JavaKind::Fenced, "fenced"), (JavaKind::Fair, "fair"), (JavaKind::Write, "written")];
    // More readers than a lock inspection describes.
    for (kind, name) in holds.into_iter().chain([(JavaKind::Read, "read"); 20]) {
        let holder = one.lock(kind, name);
        holder.lock().await;
        owners.entry(name).or_default().push(holder.owner().await);
    }
    let ours = client(server).await.lock("ours").unwrap();
    let _guard = ours.acquire().await.unwrap();
    for (java, kind, name) in [
        (&one, JavaKind::Fenced, "fenced"),
        (&two, JavaKind::Plain, "fenced"),
        (&two, JavaKind::Fair, "fair"),
        (&two, JavaKind::Fair, "fair"),
        (&two, JavaKind::Write, "read"),
        (&two, JavaKind::Plain, "t:ours"),
    ] {
        drop(java.lock(kind, name).lock());
    }
    let _waiter = tokio::spawn(async move { ours.acquire().await });

    let expected = json!({
        "fair": ["redisson", null, null, 2, 2],
        "fenced": ["redisson", null, null, 2, 2],
        "read": ["redisson", "read", 20, 1, 1],
        "t:ours": ["held", null, null, 2, 1],
        "written": ["redisson", "write", 1, 0, 0],
    });
    let summary = |all: BTreeMap<String, Value>| {
        let fields = ["state", "mode", "count", "waiters", "redisson_waiters"];
        all.into_iter().map(|(name, row)| (name, json!(fields.map(|field| &row[field])))).collect::<Value>()
    };
    eventually("every waiter is counted", TIMEOUT, async || {
        let listed = summary(list(server, &[]).await);
        assert!(listed.as_object().unwrap().keys().eq(expected.as_object().unwrap().keys()), "{listed}");
        listed == expected
    })
    .await;
    let all = list(server, &["*"]).await;
    assert_eq!(summary(all.clone()), expected);

    let table = execute(&mut leasehold_at(&server.admin_url(), "", &["list"])).await;
    assert!(
        table.out.contains("Redisson, 20 readers") && table.out.contains("Redisson, 1 writer"),
        "{table:?}"
    );
    for (name, mut owners) in owners {
        owners.sort();
        let listed = match all[name]["holders"].as_array() {
            Some(holders) => holders.iter().map(|holder| &holder["owner"]).collect(),
            None => vec![&all[name]["owner"]],
        };
        assert_eq!(json!(listed), json!(owners), "{name}");
        let shown = execute(&mut leasehold_at(&server.admin_url(), "", &["show", name])).await;
        assert!(owners.iter().all(|owner| shown.out.contains(owner)), "{shown:?}");
        assert!(shown.out.contains(&format!("waiting     {}", all[name]["waiters"])), "{shown:?}");
    }
}

#[tokio::test]
async fn list_shows_redisson_holders_and_waiters() {
    let Some(jvm) = Jvm::get(Jar::V3) else { return };
    assert_java_is_listed(jvm, &Server::dedicated().await).await;
}

#[tokio::test]
async fn list_shows_redisson_holders_and_waiters_in_a_cluster() {
    let Some(jvm) = Jvm::get(Jar::V4) else { return };
    let Some(cluster) = Cluster::start(3, 0).await else { return };
    assert_java_is_listed(jvm, &cluster.nodes()[0]).await;
}

#[tokio::test]
async fn watch_reports_a_change_of_redisson_readers() {
    let Some(jvm) = Jvm::get(Jar::V3) else { return };
    let server = Server::dedicated().await;
    let java = JavaClient::connect(jvm, &server).await;
    let readers = [java.lock(JavaKind::Read, "a"), java.lock(JavaKind::Read, "a")];
    readers[0].lock().await;
    let mut watch = Watch::start(&server.admin_url(), "");
    assert_eq!(watch.next().await, "held a");
    readers[1].lock().await;
    assert_eq!(watch.next().await, "changed a");
    assert!(readers[0].force_unlock().await);
    assert_eq!(watch.next().await, "released a");
}

#[tokio::test]
async fn an_application_hash_with_a_mode_is_not_a_lock() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    admin.call(&["HSET", "file", "mode", "read", "s3cret", "1"]).await;
    admin.call(&["HSET", "switch", "mode", "write"]).await;
    assert_eq!(list(&server, &[]).await, BTreeMap::new());
    let all = list(&server, &["*"]).await;
    assert_eq!(json!([all["file"]["owner"], all["switch"]["owner"]]), json!(["hash", "hash"]));
}

#[tokio::test]
async fn the_redisson_option_selects_its_counter() {
    let rule =
        format!("{ACL_RULE} ~redisson_lock_token:* ~redisson_lock_queue:* &redisson_lock__channel:* +lindex");
    let server = Server::builder().dedicated().acl(&rule).start().await;
    let mut admin = server.admin().await;
    let counter = "redisson_lock_token:{t:a}";
    let file = temp_dir("redisson-option").join("leasehold.toml");
    std::fs::write(&file, "redisson = true\n").unwrap();
    let file = file.to_str().unwrap();
    for (options, variable, is_shared) in [
        (&[][..], "", false),
        (&["--redisson"], "", true),
        (&["--redisson"], "0", true),
        (&[], "1", true),
        (&["--config", file], "", true),
        (&["--config", file], "false", false),
    ] {
        let run = async |arguments: &[&str]| {
            let mut command = leasehold(&server, &[options, arguments].concat());
            let output = execute(command.env("LEASEHOLD_REDISSON", variable)).await;
            assert_eq!(output.code, Some(0), "{options:?} {variable}: {output:?}");
            output.out.trim().to_owned()
        };
        let token = run(&["run", "a", "printenv", "LOCK_FENCE"]).await;
        assert_eq!(run(&["fence", "show", "a"]).await, token);
        let stored = admin.call(&["GET", counter]).await.maybe_text();
        assert_eq!(stored == Some(token), is_shared, "{options:?} {variable}");
    }

    admin.call(&["DEL", counter]).await;
    let raise = ["fence", "raise", "a", "--at-least", "1700000000000000", "--redisson"];
    assert_eq!(execute(&mut leasehold(&server, &raise)).await.code, Some(0));
    for _ in 0..2 {
        execute(&mut leasehold(&server, &["doctor", "--redisson"])).await;
    }
    assert_eq!(admin.call(&["KEYS", "redisson_*doctor*"]).await.texts().len(), 1);
    assert_eq!(admin.call(&["GET", counter]).await.text(), "1700000000000000");
    assert_eq!(admin.call(&["PTTL", counter]).await.int(), -1);

    let invalid = execute(leasehold(&server, &["show", "a"]).env("LEASEHOLD_REDISSON", "maybe")).await;
    assert!(invalid.code == Some(64) && invalid.err.contains("true or false"), "{invalid:?}");
}

#[tokio::test]
async fn a_set_nx_lock_is_busy_and_is_waited_for() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let key = format!("{}job", server.prefix());
    admin.call(&["SET", &key, "4f1c", "NX", "PX", "600000"]).await;
    let busy = execute(&mut leasehold(&server, &["run", "job", "-n", "true"])).await;
    assert!(busy.code == Some(75) && !busy.err.contains("4f1c"), "{busy:?}");

    let waiter = leasehold(&server, &["run", "job", "echo", "done"]).spawn().unwrap();
    let queue = format!("{{{key}}}:queue");
    eventually("the command waits", TIMEOUT, async || admin.call(&["ZCARD", &queue]).await.int() == 1).await;
    admin.call(&["DEL", &key]).await;
    assert_eq!(wait_for_exit(waiter).await.out, "done\n");
}
