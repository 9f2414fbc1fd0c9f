//! With the default options, a failover loses no fenced write that has succeeded.

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::join;
use leasehold::{Client, Held};
use leasehold_fencing::{FenceError, FencedCommand};
use leasehold_testkit::{Direction, Sentinel, Server, eventually};
use leasehold_tests::ms;
use tokio::time::sleep;

use super::deployment::{Deployment, name};
use crate::fencing::client_fence::{claim, fence_of};
use crate::support::{TIMEOUT, builder, exists, finish};

/// How far the replica is behind. The client keeps waiting for such a replica.
const LAG: Duration = Duration::from_millis(200);

const TOUCH: &str = include_str!("../../../crates/leasehold/src/backend/redis/scripts/lock/touch.lua");

/// Repeats an idempotent call until the store replies to it.
async fn repeat<T>(call: impl AsyncFn() -> Result<T, FenceError<fred::error::Error>>) -> T {
    loop {
        match call().await {
            Err(error) if error.is_temporary() => eprintln!("repeating a fenced call: {error:?}"),
            result => return result.unwrap(),
        }
        sleep(ms(20)).await;
    }
}

/// Runs a job that saves checkpoints before, during and after `failover`, which must promote `replica`.
async fn assert_job_survives(client: &Client, replica: &Server, failover: impl Future<Output = ()>) {
    let [job, mark, checkpoints] =
        ["job", "mark", "checkpoints"].map(|stem| format!("{}{}", replica.prefix(), name(stem)));
    let fence = client.redis_fence(job).unwrap();
    let (confirmed, may_end) = (Cell::new(0_u32), Cell::new(false));
    let save_checkpoints = async |held: Held| {
        let claim = repeat(async || fence.claim(&held.token(), &mark).await).await;
        while !may_end.get() {
            let number = confirmed.get().to_string();
            repeat(async || {
                claim.call(FencedCommand::new("HSET").key(&checkpoints).arg(&number).arg("done")).await
            })
            .await;
            confirmed.set(confirmed.get() + 1);
            sleep(ms(20)).await;
        }
    };
    let progress = async || {
        let goal = confirmed.get() + 5;
        eventually("the job saves checkpoints", TIMEOUT, async || confirmed.get() >= goal).await;
    };
    let operate = async {
        progress().await;
        // Without the claim, the job would fail before it could show a lost checkpoint.
        eventually("the replica has the claim", TIMEOUT, async || {
            replica.admin().await.call(&["KEYS", &mark]).await.texts().len() == 1
        })
        .await;
        failover.await;
        progress().await;
        may_end.set(true);
    };
    let lock = client.lock(&name("job")).unwrap();
    let (done, ()) = finish("the job", join(lock.run(save_checkpoints), operate)).await;

    let saved = replica.admin().await.call(&["HLEN", &checkpoints]).await.int();
    assert_eq!(saved, i64::from(confirmed.get()), "the new primary lacks confirmed checkpoints");
    done.unwrap().into_output().unwrap();
}

async fn the_primary_is_killed(deployment: Option<Deployment>) {
    let Some(deployment) = deployment else { return };
    let client = deployment.client().await;
    deployment.link().delay(Direction::ToClient, LAG);
    let crash = async {
        // The replica never receives the writes that are still in transit.
        deployment.link().pause(Direction::Both);
        deployment.replace_primary().await;
    };
    assert_job_survives(&client, deployment.replica(), crash).await;
}

#[tokio::test]
async fn a_crash_loses_no_checkpoint_with_sentinels() {
    the_primary_is_killed(Deployment::sentinel().await).await;
}

#[tokio::test]
async fn a_crash_loses_no_checkpoint_in_a_cluster() {
    the_primary_is_killed(Deployment::cluster().await).await;
}

/// The old primary still accepts writes after its replica has been promoted.
#[tokio::test]
async fn a_planned_failover_loses_no_checkpoint_with_sentinels() {
    let Some(group) = Sentinel::builder().down_after(ms(5_000)).relayed().start().await else { return };
    let ([old, new], Some(link)) = (group.nodes(), group.relay()) else { unreachable!() };
    // The client bypasses the relay, so that only the replica and the Sentinels lag.
    let (announced, direct) = (link.address(), old.address().to_owned());
    let client = builder(&group.url(), group.prefix())
        .map_address(move |address| if address == announced { direct.clone() } else { address.to_owned() });
    let client = client.connect().await.unwrap();
    link.delay(Direction::ToClient, LAG);
    assert_job_survives(&client, new, async { assert_eq!(group.fail_over().await, new) }).await;
}

/// The old primary pauses its writes until the replica has caught up, and then redirects them.
#[tokio::test]
async fn a_planned_failover_loses_no_checkpoint_in_a_cluster() {
    let Some(deployment) = Deployment::cluster().await else { return };
    let client = deployment.client().await;
    deployment.link().delay(Direction::ToClient, LAG);
    let failover = async {
        let mut replica = deployment.replica().admin().await;
        // The server abandons a manual failover after five seconds.
        for poll in 0_u32.. {
            if replica.call(&["INFO", "replication"]).await.text().contains("role:master") {
                return;
            }
            if poll.is_multiple_of(120) {
                replica.call(&["CLUSTER", "FAILOVER"]).await;
            }
            sleep(ms(50)).await;
        }
    };
    assert_job_survives(&client, deployment.replica(), failover).await;
}

/// Makes the server refuse every write that needs memory.
async fn fill(server: &Server) {
    assert_eq!(server.admin().await.call(&["CONFIG", "SET", "maxmemory", "1"]).await.error(), None);
}

#[tokio::test]
async fn a_touch_leaves_a_mark_as_it_was_on_a_full_server() {
    let server = Server::dedicated().await;
    let keys = ["permanent", "expiring", "absent"].map(|stem| format!("{}{stem}", server.prefix()));
    let [permanent, expiring, absent] = &keys;
    let mut admin = server.admin().await;
    admin.call(&["SET", permanent, "first"]).await;
    admin.call(&["SET", expiring, "second", "EX", "600"]).await;
    fill(&server).await;
    let mut restricted = server.admin().await;
    let (user, password) = server.credentials();
    assert_eq!(restricted.call(&["AUTH", user, password]).await.error(), None);

    for key in &keys {
        assert_eq!(restricted.call(&["EVAL", TOUCH, "1", key]).await.int(), 1);
    }
    assert_eq!(admin.call(&["MGET", permanent, expiring]).await.texts(), ["first", "second"]);
    assert_eq!(admin.call(&["TTL", permanent]).await.int(), -1);
    let remaining = admin.call(&["TTL", expiring]).await.int();
    assert!((540..=600).contains(&remaining), "{remaining}");
    assert!(!exists(&server, absent).await);
}

#[tokio::test]
async fn a_fenced_deletion_on_a_full_server_waits_for_the_replica() {
    let Some(deployment) = Deployment::one_address().await else { return };
    let (primary, replica) = (deployment.primary(), deployment.replica());
    let stem = format!("{}{{a}}", primary.prefix());
    let data = format!("{stem}:data");
    let claim = claim(&fence_of(&deployment.client().await), &stem).await;
    let set = || claim.call(FencedCommand::new("SET").key(&data).arg("value"));
    set().await.unwrap();
    assert!(exists(replica, &data).await);
    fill(primary).await;
    let refusal = set().await.unwrap_err();
    assert!(refusal.to_string().contains("OOM"), "{refusal}");

    deployment.link().delay(Direction::ToClient, LAG);
    assert_eq!(claim.call(FencedCommand::new("DEL").key(&data)).await.unwrap().as_u64(), Some(1));
    assert!(!exists(replica, &data).await);
}
