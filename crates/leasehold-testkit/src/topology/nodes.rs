//! Starts and queries the data nodes of a deployment.

use std::time::Duration;

use crate::admin::Admin;
use crate::builder::Builder;
use crate::clock::Clock;
use crate::config::Config;
use crate::error::Error;
use crate::notice::skip_missing;
use crate::reply::Reply;
use crate::server::Server;
use crate::source;
use crate::wait::eventually;

/// Creates the builders of nodes that have the same users and can replicate from each other.
pub(super) struct Template {
    base: Builder,
    /// The replicas' clock, and how far it is behind.
    replica_clock: Option<(Clock, Duration)>,
}

impl Template {
    /// Returns `None` if the test must be skipped.
    pub(super) async fn new(base: Builder, replicas_behind: Option<Duration>) -> Option<Self> {
        let mut base = base.dedicated();
        let selected = source::select(&base.0).await;
        if selected.is_ok_and(|source| source.name() == "container") {
            // Containers cannot connect to each other's published ports.
            base = base.source("binary");
        }
        if let Err(error) = source::select(&base.0).await {
            skip_missing(&format!("cannot start several connected servers: {error}"));
            return None;
        }
        let replica_clock =
            match replicas_behind.map(|offset| Ok::<_, Error>((Clock::behind(offset)?, offset))) {
                Some(Err(error)) => {
                    skip_missing(&format!("cannot shift a replica's clock: {error}"));
                    return None;
                }
                clock => clock.and_then(Result::ok),
            };
        let users = base.0.users_or_random();
        let defaults = [
            ("masteruser", users.admin.name.as_str()),
            ("masterauth", users.admin.password.as_str()),
            ("repl-diskless-sync-delay", "0"),
            // `CLUSTER SLOTS` omits a replica until it has received something from its primary.
            ("repl-ping-replica-period", "1"),
        ];
        // Later directives override earlier ones.
        base.0.directives.splice(..0, defaults.map(|(name, value)| (name.to_owned(), value.to_owned())));
        base.0.users = Some(users);
        Some(Self { base, replica_clock })
    }

    pub(super) const fn config(&self) -> &Config {
        &self.base.0
    }

    pub(super) fn primary(&self) -> Builder {
        self.base.clone()
    }

    pub(super) fn replica(&self) -> Builder {
        let mut builder = self.base.clone();
        builder.0.clock = self.replica_clock.as_ref().map(|(clock, _)| clock.shim());
        builder
    }

    /// Returns `None` if the test must be skipped because a replica's clock is not behind as requested.
    pub(super) async fn check_clocks(&self, replicas: &[Server]) -> Option<()> {
        let Some((_, offset)) = &self.replica_clock else { return Some(()) };
        for replica in replicas {
            if !Clock::is_behind(replica, *offset).await {
                skip_missing("cannot shift a replica's clock: the server ignores LD_PRELOAD");
                return None;
            }
        }
        Some(())
    }
}

/// Polls `check` for up to a minute. It polls less often than [`eventually`], because a check opens many connections.
pub(super) async fn wait_until(condition: &str, mut check: impl AsyncFnMut() -> bool) {
    eventually(condition, Duration::from_secs(60), async || {
        let is_met = check().await;
        if !is_met {
            tokio::time::sleep(Duration::from_millis(25)).await;
        }
        is_met
    })
    .await;
}

/// Runs a command as the admin user. Returns `None` if the node is killed or paused, or does not reply.
pub(super) async fn query(node: &Server, args: &[&str]) -> Option<Reply> {
    if !node.is_running() {
        return None;
    }
    let admin = &node.users().admin;
    let call = async {
        Admin::connect(node.plain_address(), &admin.name, &admin.password).await?.try_call(args).await
    };
    tokio::time::timeout(Duration::from_secs(5), call)
        .await
        .ok()?
        .ok()
        .filter(|reply| reply.error().is_none())
}

/// Runs a command as the admin user, and panics if it fails.
pub(super) async fn run(node: &Server, args: &[&str]) -> Reply {
    let reply = node.admin().await.call(args).await;
    assert_eq!(reply.error(), None, "{} failed on {node:?}", args[..args.len().min(2)].join(" "));
    reply
}

/// Returns whether `count` replicas acknowledge a write to `key`. The key is deleted again.
///
/// `master_link_status:up` is not enough: after a sync, the primary can hold back writes for another second.
pub(super) async fn replicates(primary: &Server, key: &str, count: usize) -> bool {
    if count == 0 {
        return true;
    }
    let mut admin = primary.admin().await;
    // A write that precedes the first replica does not advance the replication offset. `WAIT` would then count a replica
    // that comes online, although it has yet to load its snapshot.
    if !wait_for_replicas(&mut admin, count).await {
        return false;
    }
    let write = "redis.call('SET', KEYS[1], '') return redis.call('DEL', KEYS[1])";
    admin.call(&["EVAL", write, "1", key]).await.error().is_none()
        && wait_for_replicas(&mut admin, count).await
}

/// Returns whether `count` replicas are online, and acknowledge the connection's writes within 100 ms.
async fn wait_for_replicas(admin: &mut Admin, count: usize) -> bool {
    matches!(
        admin.call(&["WAIT", &count.to_string(), "100"]).await,
        Reply::Int(acknowledged) if usize::try_from(acknowledged).is_ok_and(|n| n >= count)
    )
}
