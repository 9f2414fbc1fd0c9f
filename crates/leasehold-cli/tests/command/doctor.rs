//! `doctor` on healthy and misconfigured servers.

use leasehold_testkit::{Server, eventually};

use crate::support::{TIMEOUT, execute, leasehold, temp_dir};

#[tokio::test]
async fn replica_fails_and_names_its_primary() {
    let server = Server::dedicated().await;
    if server.skip_in_container() {
        return;
    }
    let replica = server.replica().await;
    let mut command = leasehold(&replica, &["doctor"]);
    let output = execute(command.env("REDIS_URL", replica.admin_url())).await;
    assert_eq!(output.code, Some(1), "{output:?}");
    assert!(output.out.contains("fail  role           replica"), "{output:?}");
    assert!(
        output.out.contains(&format!("connect to its primary: 127.0.0.1:{}", server.port())),
        "{output:?}"
    );
    assert!(output.out.contains("fail  test lock"), "{output:?}");
}

#[tokio::test]
async fn the_rules_for_expiring_marks_are_suggested_only_where_they_help() {
    const RULES: &str = "+hpexpire +hpersist +hpttl";
    let server = Server::builder().source("conda").start().await;
    let mut admin = server.admin().await;
    let suggests_rules = async || execute(&mut leasehold(&server, &["doctor"])).await.out.contains(RULES);
    assert!(!suggests_rules().await, "noeviction");
    admin.call(&["CONFIG", "SET", "maxmemory-policy", "volatile-lru"]).await;
    assert!(suggests_rules().await);
    admin.call(&[&["ACL", "SETUSER", server.user()][..], &Vec::from_iter(RULES.split(' '))].concat()).await;
    assert!(!suggests_rules().await, "with the rules");
}

#[tokio::test]
async fn eviction_policy_fails_and_a_default_server_passes() {
    let healthy = Server::dedicated().await;
    let evicting = Server::builder()
        .dedicated()
        .arg("maxmemory", "100mb")
        .arg("maxmemory-policy", "allkeys-lru")
        .start()
        .await;
    for (server, code, expected) in [(&healthy, 0, "ok    eviction"), (&evicting, 1, "fail  eviction")] {
        let mut command = leasehold(server, &["doctor"]);
        let output = execute(command.env("REDIS_URL", server.admin_url())).await;
        assert_eq!(output.code, Some(code), "{output:?}");
        let version = if server.version_number() < (7, 0) { "warn  version" } else { "ok    version" };
        for finding in [expected, version, "ok    role", "ok    test lock", "  clock  "] {
            assert!(output.out.contains(finding), "{finding}: {output:?}");
        }
        let json = execute(command.arg("--json")).await;
        assert!(json.out.contains(r#""what":"a lock""#), "the JSON name of the check is stable: {json:?}");
        let grades = json.out.lines().map(|line| {
            serde_json::from_str::<serde_json::Value>(line).unwrap()["grade"].as_str().unwrap().to_owned()
        });
        assert_eq!(grades.filter(|grade| grade == "fail").count(), usize::try_from(code).unwrap());
    }
}

#[tokio::test]
async fn names_the_server_and_the_configuration_file_even_if_it_cannot_connect() {
    let server = Server::dedicated().await;
    let file = temp_dir("doctor-config").join("leasehold.toml");
    std::fs::write(&file, "ttl = \"1m\"\n").unwrap();
    let output = execute(&mut leasehold(&server, &["doctor", "--json"])).await;
    assert!(output.finding("server", None).contains(server.address()), "{output:?}");
    assert_eq!(output.finding("config file", None), "ok: none");
    server.kill().await;
    let output = execute(leasehold(&server, &["doctor", "--config"]).arg(&file)).await;
    assert_eq!(output.code, Some(69), "{output:?}");
    assert!(
        output.out.contains(server.address()) && output.out.contains(file.to_str().unwrap()),
        "{output:?}"
    );
}

/// Such a server also refuses `PING`, with which a connection without a password starts.
#[tokio::test]
async fn reports_a_server_that_cannot_save() {
    let server = Server::builder().dedicated().arg("save", "3600 1000000").start().await;
    if server.skip_in_container() {
        return;
    }
    let mut admin = server.admin().await;
    let dir = admin.call(&["CONFIG", "GET", "dir"]).await.texts().remove(1);
    // The snapshot cannot replace a directory.
    std::fs::create_dir(format!("{dir}/dump.rdb")).unwrap();
    admin.call(&["ACL", "SETUSER", "default", "on", "nopass", "~*", "+@all"]).await;
    admin.call(&["BGSAVE"]).await;
    eventually("the snapshot fails", TIMEOUT, async || admin.call(&["PING"]).await.error().is_some()).await;
    for url in [format!("redis://{}", server.address()), server.url()] {
        let output = execute(leasehold(&server, &["doctor", "--json"]).env("REDIS_URL", url)).await;
        assert_eq!(output.code, Some(1), "{output:?}");
        assert_eq!(output.finding("role", None), "ok: primary");
        assert_eq!(output.finding("disk", None), "fail: the last snapshot failed");
        assert!(output.finding("a lock", None).contains("MISCONF"), "{output:?}");
    }
}

#[tokio::test]
async fn mentions_the_default_user_if_a_restart_may_need_its_permissions() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let doctor =
        async |url: String| execute(leasehold(&server, &["doctor", "--json"]).env("REDIS_URL", url)).await;
    let without_file = doctor(server.url()).await;
    assert!(!without_file.out.contains("default user"), "{without_file:?}");

    assert_eq!(admin.call(&["CONFIG", "SET", "appendonly", "yes"]).await.error(), None);
    let denied = doctor(server.url()).await;
    assert_eq!(denied.code, Some(0), "{denied:?}");
    if !server.version().starts_with("valkey") && !((7, 0)..(8, 6)).contains(&server.version_number()) {
        assert!(!denied.out.contains("default user"), "{denied:?}");
        return;
    }
    assert_eq!(denied.finding("default user", None), "warn: unknown without +acl|getuser");
    for (rules, expected) in [
        (&[][..], "warn: is restricted"),
        (&["+@all"], "warn: is restricted"),
        (&["~*", "+@all", "-@write"], "warn: is restricted"),
        (&["~*", "+@all", "-hset"], "warn: is restricted"),
        (&["~*", "+@all", "-@list"], "warn: is restricted"),
        (&["~*", "+@all", "-decr"], "warn: is restricted"),
        (&["~*", "+@all", "-xgroup"], "warn: is restricted"),
        (&["~*", "+@all", "-keys", "-config", "-@pubsub"], "ok: can replay the append-only file"),
        (&["~*", "+@all", "-@scripting", "-@blocking"], "ok: can replay the append-only file"),
        (&["~*", "+@all", "-flushall"], "ok: can replay the append-only file"),
        (&["~*", "+@all", "-@dangerous"], "ok: can replay the append-only file"),
        // Redis 7.0 reports these rules in another form, without `+@write`.
        (&["~*", "+@read", "+@write", "+@connection", "-@dangerous"], "ok: can replay the append-only file"),
        (&["~*", "+@write", "+select"], "ok: can replay the append-only file"),
        (&["~*", "+@keyspace", "+@string", "+@hash", "+@sortedset", "+select"], "warn: is restricted"),
        (&["~*", "&*", "+@all"], "ok: can replay the append-only file"),
    ] {
        let command = [&["ACL", "SETUSER", "default", "reset"][..], rules].concat();
        assert_eq!(admin.call(&command).await.error(), None);
        assert_eq!(doctor(server.admin_url()).await.finding("default user", None), expected, "{rules:?}");
    }

    // The advice adds only what is missing, so it keeps the login and the other restrictions.
    let set_user = ["ACL", "SETUSER", "default"];
    let rules = ["reset", "on", ">secret", "~app:*", "+@all", "-flushall", "-hset", "-hdel"];
    assert_eq!(admin.call(&[&set_user[..], &rules].concat()).await.error(), None);
    let restricted = doctor(server.admin_url()).await;
    assert!(restricted.out.contains(r#"add \"~* +hdel +hset\""#), "{restricted:?}");
    assert!(!restricted.out.contains("user default"), "{restricted:?}");
    assert_eq!(admin.call(&[set_user, ["~*", "+hdel", "+hset"]].concat()).await.error(), None);
    assert!(doctor(server.admin_url()).await.finding("default user", None).starts_with("ok"));

    // Only a rule with other denials needs the server's lists of commands.
    let operator = ["operator", "on", ">secret", "~*", "&*", "+@all", "-acl|cat"];
    assert_eq!(admin.call(&[&["ACL", "SETUSER"][..], &operator].concat()).await.error(), None);
    let url = format!("redis://operator:secret@{}", server.admin_url().rsplit('@').next().unwrap());
    assert_eq!(admin.call(&["ACL", "SETUSER", "default", "+@all"]).await.error(), None);
    for (rules, expected) in [
        ("-flushall", "ok: can replay the append-only file"),
        ("-@list", "warn: unknown without +acl|cat"),
        ("resetkeys", "warn: is restricted"),
        ("reset ~* +@write +select", "ok: can replay the append-only file"),
    ] {
        let command: Vec<_> = set_user.into_iter().chain(rules.split(' ')).collect();
        assert_eq!(admin.call(&command).await.error(), None);
        assert_eq!(doctor(url.clone()).await.finding("default user", None), expected);
    }
}
