//! `run` without `--replicas`, while the replica of a Sentinel group does not acknowledge.

use std::time::Duration;

use leasehold_testkit::Sentinel;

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
