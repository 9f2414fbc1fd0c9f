//! The command against a real cluster.

use std::process::Stdio;
use std::time::Duration;

use leasehold::{Client, Guard};
use leasehold_testkit::{Cluster, Server, eventually};
use rustix::process::{Pid, Signal, kill_process};

use crate::support::{Output, execute, inspectable, leasehold_at, read_until, send, wait_for_exit};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Starts two primaries that have atomic slot migration, and that tolerate a frozen node.
async fn start_with_atomic_migration(nodes: leasehold_testkit::Builder) -> Option<Cluster> {
    Cluster::builder().primaries(2).node_timeout(TIMEOUT).nodes(nodes).with_atomic_migration().start().await
}

async fn call(node: &Server, command: &[&str]) {
    assert_eq!(node.admin().await.call(command).await.error(), None, "{command:?}");
}

/// Returns the ACL rule with which `doctor` can see an atomic slot migration.
fn migration_permission(node: &Server) -> &'static str {
    let is_valkey_9 = node.version().starts_with("valkey") && node.version_number() >= (9, 0);
    if is_valkey_9 { "+cluster|getslotmigrations" } else { "+cluster|info" }
}

async fn allow_migration_check(cluster: &Cluster) {
    for node in cluster.nodes() {
        call(node, &["ACL", "SETUSER", node.user(), migration_permission(node)]).await;
    }
}

async fn start(replicas: usize) -> Option<(Cluster, Client)> {
    let cluster = Cluster::builder().replicas(replicas).nodes(inspectable()).start().await?;
    let client = Client::builder(&cluster.seeds_url()).prefix(cluster.prefix()).connect().await.unwrap();
    Some((cluster, client))
}

/// Runs the command with the plain URL of the first node.
async fn command(cluster: &Cluster, arguments: &[&str]) -> Output {
    execute(&mut leasehold_at(&cluster.url(), cluster.prefix(), arguments)).await
}

/// Returns a lock name for each primary. The names are sorted, and the first is on the last primary.
async fn names(cluster: &Cluster) -> Vec<String> {
    let mut names = Vec::new();
    for (primary, stem) in cluster.primaries().await.into_iter().rev().zip(["a", "b", "c"]) {
        names.push(cluster.name_on(primary, stem).await);
    }
    names
}

async fn hold(client: &Client, name: &str) -> Guard {
    client.lock(name).unwrap().acquire().await.unwrap()
}

#[tokio::test]
async fn subcommands_reach_every_shard_from_one_seed() {
    let Some((cluster, client)) = start(0).await else { return };
    for name in &names(&cluster).await {
        let expect = async |arguments: &[&str], code| {
            let output = command(&cluster, arguments).await;
            assert_eq!(output.code, Some(code), "{arguments:?}: {output:?}");
            output.out.trim().to_owned()
        };
        assert_eq!(expect(&["run", name, "echo", "done"], 0).await, "done");

        let guard = hold(&client, name).await;
        let token = guard.token().sequence();
        expect(&["run", "-n", name, "true"], 75).await;
        assert!(expect(&["show", name], 0).await.contains(&guard.owner_id()));
        assert_eq!(expect(&["fence", "show", name], 0).await, token.to_string());
        expect(&["force-release", name, "--if-token", &token.to_string()], 0).await;
        expect(&["wait", name], 0).await;

        let raised = token + 3_600_000_000;
        expect(&["fence", "raise", name, "--at-least", &raised.to_string()], 0).await;
        let acquired = expect(&["acquire", name], 0).await;
        assert!(acquired.contains(&format!("@{}:", raised + 1)), "{acquired}");
        let renewed = expect(&["renew", &acquired], 0).await;
        expect(&["release", &renewed], 0).await;
        expect(&["show", name], 1).await;
    }
}

#[tokio::test]
async fn a_waiting_job_gets_the_number_that_becomes_free() {
    let Some((cluster, _client)) = start(0).await else { return };
    let arguments = ["run", "gpus", "--one-of", "3", "-c", "echo $LOCK_NUMBER; cat"];
    let mut run = leasehold_at(&cluster.url(), cluster.prefix(), &arguments);
    let mut jobs = std::collections::BTreeMap::new();
    for mut job in [(); 3].map(|()| run.stdin(Stdio::piped()).spawn().unwrap()) {
        jobs.insert(read_until(&mut job.stdout, "\n").await, job);
    }
    assert_eq!(jobs.keys().collect::<Vec<_>>(), ["0\n", "1\n", "2\n"]);
    let mut waiter = run.spawn().unwrap();
    read_until(&mut waiter.stderr, "waiting for gpus").await;
    assert_eq!(wait_for_exit(jobs.remove("1\n").unwrap()).await.code, Some(0));
    assert_eq!(wait_for_exit(waiter).await.out, "1\n");
}

#[tokio::test]
async fn listings_merge_the_shards_and_name_an_unreachable_one() {
    let Some((cluster, client)) = start(0).await else { return };
    let names = names(&cluster).await;
    for name in &names {
        assert_eq!(command(&cluster, &["run", name, "--cron", "@yearly", "true"]).await.code, Some(0));
    }
    let jobs = command(&cluster, &["jobs", "--json"]).await;
    assert_eq!((jobs.code, &jobs.names()), (Some(0), &names));
    let _guards =
        [hold(&client, &names[0]).await, hold(&client, &names[1]).await, hold(&client, &names[2]).await];
    for url in [cluster.url(), cluster.seeds_url()] {
        let all = execute(&mut leasehold_at(&url, cluster.prefix(), &["list", "--json"])).await;
        assert_eq!((all.code, &all.names(), &*all.err), (Some(0), &names, ""), "{all:?}");
    }

    // The library rejects this name, so the command looks for its shard itself.
    for (node, name) in cluster.nodes().iter().rev().zip(&names) {
        let name = format!("{{{}{name}}}:count", cluster.prefix());
        let mut admin = node.admin().await;
        let key = format!("{}{name}", cluster.prefix());
        admin.call(&["SET", &key, "1"]).await;
        let exact = command(&cluster, &["list", "--json", &name]).await;
        assert_eq!(exact.names(), [name], "{exact:?}");
    }

    let failed = &cluster.nodes()[1];
    let assert_partial = async || {
        let partial = command(&cluster, &["list", "--json", "--timeout", "4s"]).await;
        assert_eq!((partial.code, partial.names()), (Some(69), vec![names[0].clone(), names[2].clone()]));
        assert!(partial.err.contains(&format!("shard {}: ", failed.address())), "{partial:?}");
    };
    failed.pause().await;
    assert_partial().await;
    failed.kill().await;
    assert_partial().await;
    let jobs = command(&cluster, &["jobs", "--json"]).await;
    assert!(jobs.code == Some(69) && jobs.err.contains(failed.address()), "{jobs:?}");
    assert_eq!(command(&cluster, &["fence", "show", &names[0]]).await.code, Some(0));
    assert_eq!(command(&cluster, &["fence", "show", &names[1]]).await.code, Some(69));
    let raised = command(&cluster, &["fence", "raise", &names[0], "--at-least", "1"]).await;
    assert_eq!(raised.code, Some(0), "{raised:?}");

    let doctor = command(&cluster, &["doctor", "--json"]).await;
    assert_eq!(doctor.code, Some(1), "{doctor:?}");
    assert!(doctor.finding("connection", Some(failed)).starts_with("fail: cannot connect"), "{doctor:?}");
    assert_eq!(doctor.finding("role", Some(&cluster.nodes()[2])), "ok: primary");
}

#[tokio::test]
async fn doctor_checks_each_shard() {
    let Some((cluster, _)) = start(1).await else { return };
    allow_migration_check(&cluster).await;
    let [source, target, other, ..] = cluster.nodes() else { unreachable!() };
    let key = format!("{}{}", cluster.prefix(), cluster.name_on(source, "moving").await);
    let migration = cluster.begin_migration(&key, target).await;
    let output = command(&cluster, &["doctor", "--json", "--replicas", "1"]).await;
    assert_eq!(output.finding("topology", None), "ok: cluster of 3 shards");
    assert!(output.finding("shard clocks", None).starts_with("ok: "), "{output:?}");
    let moving = format!("warn: slot {} is being migrated", leasehold_testkit::slot_of(&key));
    for (shard, migrations) in [(source, &*moving), (target, &moving), (other, "ok: none")] {
        let finding = |what| output.finding(what, Some(shard));
        assert_eq!(finding("migrations"), migrations);
        assert_eq!(finding("replicas"), "ok: 1, and 1 must acknowledge a lock");
        assert_eq!(finding("failover"), "ok: a failure is detected in 3.0 s; the lease is 10 m 00 s");
        assert!(finding("its clock").starts_with("ok: "), "{output:?}");
    }
    migration.finish().await;

    let text = command(&cluster, &["doctor", "--ttl", "5s"]).await;
    assert_eq!(text.code, Some(0), "{text:?}");
    let header = format!("\nshard {}\n", other.address());
    for expected in [
        &*header,
        "guarantee      a failover gives no",
        "lower cluster-node-timeout, or use --ttl 15s",
        "ok    test lock",
    ] {
        assert!(text.out.contains(expected), "{expected}: {text:?}");
    }

    // Only the cluster still lists a replica that is cut off.
    cluster.replicas_of(other).await[0].cut_replication().await;
    let cut_off = command(&cluster, &["doctor", "--json"]).await;
    assert_eq!(cut_off.finding("replicas", Some(other)), "warn: 0 of 1 acknowledged a test write");
}

/// With the default node timeout, the library needs a lease of 49 s.
#[tokio::test]
async fn run_and_cron_advise_the_same_lease_as_doctor() {
    let Some((cluster, _)) = start(1).await else { return };
    for node in cluster.nodes() {
        call(node, &["CONFIG", "SET", "cluster-node-timeout", "15000"]).await;
        call(node, &["CONFIG", "SET", "repl-diskless-sync-delay", "5"]).await;
        // Only the default user reads the setting.
        call(node, &["ACL", "SETUSER", "default", "on", "nopass", "~*", "+@all"]).await;
    }
    let url = format!("redis://{}", cluster.nodes()[0].address());
    let at_49s = |arguments: &[&str]| {
        let mut command = leasehold_at(&url, cluster.prefix(), arguments);
        command.env("LEASEHOLD_TTL", "49s");
        command
    };
    for (replicas, advice) in [("0", "or use --ttl 74s"), ("1", "or use --ttl 89s")] {
        let doctor = execute(&mut at_49s(&["doctor", "--replicas", replicas])).await;
        assert!(doctor.out.contains(advice) && !doctor.err.contains("failover"), "{doctor:?}");
        for arguments in [
            &["run", "a", "--replicas", replicas, "cat"][..],
            &["cron", "b", "* * * * * *", "--replicas", replicas, "--", "true"],
        ] {
            let mut child = at_49s(arguments).stdin(Stdio::piped()).spawn().unwrap();
            let warning = read_until(&mut child.stderr, "lease=49s").await;
            assert!(warning.contains(advice), "{warning}");
            send(crate::support::pid(&child), Signal::TERM);
            wait_for_exit(child).await;
        }
    }
}

#[tokio::test]
async fn jobs_reports_an_atomic_migration_during_its_scan() {
    let Some(cluster) = start_with_atomic_migration(inspectable()).await else { return };
    let [target, source] = cluster.nodes() else { unreachable!() };
    let name = cluster.name_on(source, "report").await;
    assert_eq!(command(&cluster, &["run", &name, "--cron", "@yearly", "false"]).await.code, Some(1));

    // The frozen source holds the command in its first step. The command is then frozen while the slot moves.
    source.pause().await;
    let arguments = ["jobs", "--prometheus", "--timeout", "60s"];
    let jobs = leasehold_at(&cluster.url(), cluster.prefix(), &arguments).spawn().unwrap();
    eventually("the scan has started", TIMEOUT, async || {
        target.admin().await.call(&["INFO", "commandstats"]).await.text().contains("cmdstat_scan:")
    })
    .await;
    let pid = Pid::from_raw(jobs.id().unwrap().try_into().unwrap()).unwrap();
    kill_process(pid, Signal::STOP).unwrap();
    source.resume().await;
    cluster.migrate_atomically(&format!("{}{name}", cluster.prefix()), target).await;
    kill_process(pid, Signal::CONT).unwrap();

    let disturbed = wait_for_exit(jobs).await;
    assert_eq!(disturbed.code, Some(69), "{disturbed:?}");
    assert!(disturbed.out.contains("leasehold_jobs_complete 0"), "{disturbed:?}");
    assert!(disturbed.err.contains("during the scan"), "{disturbed:?}");
    let next = command(&cluster, &arguments).await;
    assert_eq!(next.code, Some(1), "{next:?}");
    assert!(next.out.contains("leasehold_jobs_complete 1") && next.out.contains(&name), "{next:?}");
}

#[tokio::test]
async fn doctor_sees_an_atomic_migration_or_names_the_missing_permission() {
    let Some(cluster) = start_with_atomic_migration(inspectable()).await else { return };
    let [source, target] = cluster.nodes() else { unreachable!() };
    let key = format!("{}{}", cluster.prefix(), cluster.name_on(source, "moving").await);
    call(source, &["SET", &key, "1"]).await;
    // The migration stays open, because the source takes two minutes to send the key.
    call(source, &["CONFIG", "SET", "rdb-key-save-delay", "120000000"]).await;
    cluster.begin_atomic_migration(&key, target).await;

    let denied = command(&cluster, &["doctor", "--json"]).await;
    assert_eq!(denied.finding("migrations", Some(source)), "warn: unknown");
    assert!(denied.out.contains(migration_permission(source)), "{denied:?}");

    let wait_for_finding = async |expected: &str| {
        eventually(expected, TIMEOUT, async || {
            let output = command(&cluster, &["doctor", "--json"]).await;
            cluster.nodes().iter().all(|node| output.finding("migrations", Some(node)) == expected)
        })
        .await;
    };
    allow_migration_check(&cluster).await;
    wait_for_finding("warn: an atomic slot migration is in progress").await;
    if source.version().starts_with("valkey") {
        call(source, &["CLUSTER", "CANCELSLOTMIGRATIONS"]).await;
    } else {
        call(target, &["CLUSTER", "MIGRATION", "CANCEL", "ALL"]).await;
        call(source, &["CLUSTER", "MIGRATION", "CANCEL", "ALL"]).await;
    }
    wait_for_finding("ok: none").await;
}

/// A cluster of Valkey 9 can have several databases, which fred's cluster mode cannot select.
#[tokio::test]
async fn the_command_uses_the_database_of_a_cluster_url() {
    let nodes = inspectable().source("conda").arg("cluster-databases", "2");
    let Some(cluster) = Cluster::builder().primaries(1).nodes(nodes).start().await else { return };
    let url = format!("{}/1", cluster.seeds_url());
    let in_database_1 = async |arguments| execute(&mut leasehold_at(&url, cluster.prefix(), arguments)).await;
    let acquired = in_database_1(&["acquire", "a"]).await;
    assert_eq!(acquired.code, Some(0), "{acquired:?}");
    assert_eq!(command(&cluster, &["show", "a"]).await.code, Some(1));
    let token = in_database_1(&["fence", "show", "a"]).await;
    assert!(acquired.out.contains(&format!("@{}:", token.out.trim())), "{token:?}");
    assert!(in_database_1(&["doctor", "--json"]).await.finding("server", None).ends_with(", database 1"));
}
