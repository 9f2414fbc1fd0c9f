//! `run` without `--replicas`, while a replica does not acknowledge.

use std::time::Duration;

use leasehold_testkit::{Replicated, Sentinel};

use crate::doctor_replicas::{call, read_replication_stream, wait_for_info};
use crate::support::{Output, execute, leasehold_at};

/// Starts a group whose Sentinels do not mistake a stall for a failure.
async fn start() -> Option<Sentinel> {
    Sentinel::builder().down_after(Duration::from_secs(30)).start().await
}

async fn run(group: &Sentinel, name: &str) -> Output {
    let arguments = ["run", "--no-wait", name, "echo", "started"];
    execute(leasehold_at(&group.url(), group.prefix(), &arguments).env_remove("LEASEHOLD_TTL")).await
}

#[tokio::test]
async fn run_gets_its_lock_while_a_replica_is_frozen() {
    let Some(group) = start().await else { return };
    group.nodes()[1].pause().await;
    let output = run(&group, "a").await;
    assert_eq!((output.code, output.out.as_str()), (Some(0), "started\n"), "{output:?}");
}

/// The command cannot tell frozen servers from those on the other side of a partition, which can promote the replica.
#[tokio::test]
async fn run_gets_no_lock_beside_a_cut_off_primary_and_one_sentinel_of_three() {
    let Some(group) = start().await else { return };
    let replica = &group.nodes()[1];
    for server in group.sentinels()[1..].iter().chain([replica]) {
        server.pause().await;
    }
    let while_listed = run(&group, "a").await;
    // The primary drops a silent replica after a minute. Only the Sentinel then knows of it.
    group.nodes()[0].admin().await.call(&["CLIENT", "KILL", "TYPE", "replica"]).await;
    let once_dropped = run(&group, "b").await;
    for output in [while_listed, once_dropped] {
        assert_eq!((output.code, output.out.as_str()), (Some(69), ""), "{output:?}");
        assert!(output.err.contains("replica"), "{output:?}");
    }
}

/// Asserts that `run` gets a free lock sooner than a client gives up on a counted replica.
async fn assert_run_does_not_wait(group: &Replicated) {
    let mut failures = Vec::new();
    // A busy machine can delay one command. Each is a new client, so a wait for the replica would fail them all.
    for name in ["a", "b", "c", "d", "e"] {
        let arguments = ["run", "-w", "1s", name, "true"];
        let output =
            execute(leasehold_at(&group.url(), group.prefix(), &arguments).env_remove("LEASEHOLD_TTL")).await;
        if output.code == Some(0) {
            return;
        }
        failures.push(output);
    }
    panic!("{failures:?}");
}

#[tokio::test]
async fn run_does_not_wait_for_a_replica_that_loads_its_snapshot() {
    const LOADING: &str = "state=online,offset=0,";
    let Some(group) = Replicated::start(1).await else { return };
    let (primary, replica) = (group.primary(), &group.replicas()[0]);
    // A promoted replica needs a full synchronisation when it returns. Loading these keys takes it five minutes.
    replica.promote().await;
    call(replica, &["CONFIG", "SET", "key-load-delay", "500000"]).await;
    call(primary, &["EVAL", "for n = 1, 600 do redis.call('SET', 'data:' .. n, '') end", "0"]).await;
    call(replica, &["REPLICAOF", "127.0.0.1", &primary.port().to_string()]).await;
    wait_for_info(primary, LOADING).await;
    assert_run_does_not_wait(&group).await;
    let info = primary.admin().await.call(&["INFO", "replication"]).await.text();
    assert!(info.contains(LOADING), "the replica is no longer loading: {info}");
}

#[tokio::test]
async fn run_does_not_wait_for_a_client_that_only_reads_the_replication_stream() {
    let Some(group) = Replicated::start(1).await else { return };
    let _reader = read_replication_stream(group.primary()).await;
    assert_run_does_not_wait(&group).await;
}
