//! `run` and `watch` after their server was replaced or their connections were closed.

use std::process::Stdio;
use std::time::{Duration, Instant};

use leasehold::{Client, Guard};
use leasehold_testkit::{Cluster, Sentinel, Server, skip_optional};

use crate::support::{
    Watch, client, inspectable, leasehold_at, read_until, wait_for_exit, wait_for_owner, wait_for_renewal,
};

/// A held lock, with one watch of its name and one of a pattern.
struct Watched {
    name: String,
    client: Client,
    guard: Guard,
    watches: [Watch; 2],
}

impl Watched {
    async fn start(url: &str, prefix: &str, name: &str) -> Self {
        let client =
            Client::builder(url).prefix(prefix).lease(Duration::from_secs(600)).connect().await.unwrap();
        let guard = client.lock(name).unwrap().acquire().await.unwrap();
        let mut watches = [name, "*"].map(|name| Watch::with_args(url, prefix, &[name, "--timeout", "60s"]));
        for watch in &mut watches {
            assert_eq!(watch.next().await, format!("held {name}"));
        }
        Self { name: name.to_owned(), client, guard, watches }
    }

    async fn assert_changes_are_reported(mut self) {
        while self.guard.confirm().await.is_err() {
            assert!(self.guard.is_held());
        }
        let _ = self.guard.release().await.unwrap();
        let released = Instant::now();
        for watch in &mut self.watches {
            assert_eq!(watch.next().await, format!("released {}", self.name));
            // A watch that waits for a lost connection takes its whole timeout.
            let delay = released.elapsed();
            assert!(delay < Duration::from_secs(30), "{delay:?}");
        }
        let _guard = self.client.lock(&self.name).unwrap().acquire().await.unwrap();
        for watch in &mut self.watches {
            assert_eq!(watch.next().await, format!("acquired {}", self.name));
        }
    }
}

async fn sentinel_failover(is_frozen: bool) {
    let Some(group) = Sentinel::builder().nodes(inspectable()).start().await else { return };
    let watched = Watched::start(&group.url(), group.prefix(), "job").await;
    group.wait_until_settled().await;
    let old = group.primary().await;
    if is_frozen {
        old.pause().await;
    } else {
        old.kill().await;
    }
    group.wait_until_replaced(old).await;
    watched.assert_changes_are_reported().await;
}

#[tokio::test]
async fn watch_does_not_wait_for_a_killed_primary() {
    sentinel_failover(false).await;
}

#[tokio::test]
async fn watch_does_not_wait_for_a_frozen_primary() {
    sentinel_failover(true).await;
}

#[tokio::test]
async fn watch_does_not_wait_for_a_killed_cluster_primary() {
    let Some(cluster) = Cluster::builder().replicas(1).nodes(inspectable()).start().await else { return };
    let prefix = cluster.prefix();
    let old = &cluster.nodes()[0];
    let name = cluster.name_on(old, "job").await;
    let watched = Watched::start(&cluster.seeds_url(), prefix, &name).await;
    cluster.wait_until_settled().await;
    old.kill().await;
    cluster.wait_until_replaced(old, &format!("{prefix}{name}")).await;
    watched.assert_changes_are_reported().await;
}

#[tokio::test]
async fn watch_does_not_wait_for_a_closed_connection() {
    let server = inspectable().dedicated().start().await;
    let watched = Watched::start(&server.url(), server.prefix(), "job").await;
    server.admin().await.call(&["CLIENT", "KILL", "USER", server.user()]).await;
    watched.assert_changes_are_reported().await;
}

/// `fail_over` returns the new primary, which must serve both names.
async fn assert_run_and_watch_continue(
    url: &str,
    prefix: &str,
    [name, later]: [&str; 2],
    fail_over: impl Future<Output = &Server>,
) {
    let mut run = leasehold_at(url, prefix, &["run", name, "--ttl", "24s", "-c", "echo $LOCK_HOLDER; cat"]);
    let mut run = run.stdin(Stdio::piped()).spawn().unwrap();
    let owner = read_until(&mut run.stdout, "\n").await;
    let mut watch = Watch::start(url, prefix);
    assert_eq!(watch.next().await, format!("held {name}"));
    let new = fail_over.await;
    wait_for_renewal(new, &format!("{prefix}{name}")).await;
    let client = client(new).await;
    let _guard = client.lock(later).unwrap().acquire().await.unwrap();
    assert_eq!(watch.next().await, format!("acquired {later}"));
    assert_eq!(wait_for_owner(&client.lock(name).unwrap()).await, owner.trim());
    let output = wait_for_exit(run).await;
    assert_eq!(output.code, Some(0), "{output:?}");
    assert_eq!(watch.next().await, format!("released {name}"));
}

/// The old primary keeps running, so no connection breaks.
#[tokio::test]
async fn run_keeps_its_lock_and_watch_continues_through_a_failover() {
    let Some(group) = Sentinel::builder().nodes(inspectable()).start().await else { return };
    let fail_over = async {
        // The replica has the lock once the group is settled.
        group.wait_until_settled().await;
        group.fail_over().await
    };
    assert_run_and_watch_continue(&group.url(), group.prefix(), ["job", "later"], fail_over).await;
}

#[tokio::test]
async fn run_keeps_its_lock_and_watch_continues_when_their_seed_fails() {
    let Some(cluster) = Cluster::builder().replicas(1).nodes(inspectable()).start().await else { return };
    let prefix = cluster.prefix();
    let old = &cluster.nodes()[0];
    let name = cluster.name_on(old, "job").await;
    let later = cluster.name_on(old, "later").await;
    let fail_over = async {
        cluster.wait_until_settled().await;
        old.kill().await;
        cluster.wait_until_replaced(old, &format!("{prefix}{name}")).await
    };
    assert_run_and_watch_continue(&cluster.url(), prefix, [&name, &later], fail_over).await;
}

/// Kills `primary` under a hold and a job that have the default lease, and checks that both outlast the failover.
async fn assert_default_lease_survives(url: &str, prefix: &str, [held, job]: [&str; 2], primary: &Server) {
    let client = Client::builder(url).prefix(prefix).connect().await.unwrap();
    let guard = client.lock(held).unwrap().acquire().await.unwrap();
    let mut run = leasehold_at(url, prefix, &["run", job, "-c", "echo started; cat"]);
    run.env_remove("LEASEHOLD_TTL").env_remove("LEASEHOLD_KILL_AFTER");
    let mut run = run.stdin(Stdio::piped()).spawn().unwrap();
    read_until(&mut run.stdout, "\n").await;
    // The second renewal is almost due, so little of the lease is left.
    tokio::time::sleep(Duration::from_secs(19)).await;
    primary.kill().await;
    // No hold lasts this long without a renewal by the new primary.
    tokio::time::sleep(Duration::from_secs(55)).await;
    guard.release().await.unwrap().into_result().unwrap();
    let output = wait_for_exit(run).await;
    assert_eq!(output.code, Some(0), "{output:?}");
    assert!(!output.err.contains("a failover takes too long"), "{output:?}");
}

#[tokio::test]
async fn the_default_lease_survives_a_crash_with_the_default_timeouts() {
    if !std::env::var("CI_FULL").is_ok_and(|value| value == "1") {
        return skip_optional("a failover with the default timeouts, which runs with CI_FULL=1");
    }
    let sentinel = async {
        let Some(group) = Sentinel::builder().down_after(Duration::from_secs(30)).start().await else {
            return;
        };
        assert_default_lease_survives(&group.url(), group.prefix(), ["held", "job"], group.primary().await)
            .await;
    };
    let cluster = async {
        let builder = Cluster::builder().replicas(1).node_timeout(Duration::from_secs(15));
        let Some(cluster) = builder.start().await else { return };
        let primary = &cluster.nodes()[0];
        let held = cluster.name_on(primary, "held").await;
        let job = cluster.name_on(primary, "job").await;
        assert_default_lease_survives(&cluster.seeds_url(), cluster.prefix(), [&held, &job], primary).await;
    };
    tokio::join!(sentinel, cluster);
}
