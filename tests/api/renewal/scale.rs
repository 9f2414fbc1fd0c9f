//! Renewal with many holds.

use std::time::Duration;

use leasehold::{Guard, Outcome};
use leasehold_testkit::{Admin, Fault, Proxy, Server, TestTopology, stats};
use leasehold_tests::rng::Rng;
use leasehold_tests::{
    acquire_free, builder_through, client_builder, client_with_push, own_process, redis_only,
};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::renewal::support::{TIMEOUT, check_during};

/// Returns whether the server's record names this guard's owner.
async fn is_owner_on_server(admin: &mut Admin, guard: &Guard) -> bool {
    let owner = admin.call(&["HGET", guard.lock(), "owner"]).await.maybe_text();
    owner.is_some_and(|owner| owner[1..] == guard.owner_id())
}

/// On a slow link that drops requests and replies, each hold is either kept or reported lost before it
/// expires on the server.
#[tokio::test]
async fn unreliable_link_never_hides_a_loss() {
    const LEASE: Duration = Duration::from_secs(3);
    redis_only!("injects network faults");
    own_process!();
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let proxy = Proxy::to(&server);
    let client = builder_through(proxy.detour(), &server).connect().await.unwrap();
    let mut guards = Vec::new();
    for n in 0..200 {
        guards.push(acquire_free(&client.lock(&format!("a{n}")).unwrap().renewed(LEASE).unwrap()).await);
    }
    // Load the script, so that each later call is one request.
    guards[0].extend_to(LEASE).await.unwrap();
    let mut rng = Rng::new(6);
    proxy.on_request(move |_| match rng.below(100) {
        0 | 1 => Some(Fault::Lost),
        2 | 3 => Some(Fault::ReplyLost),
        delay => Some(Fault::Delayed(Duration::from_micros(delay * 300))),
    });
    check_during(LEASE * 4, async || {
        for guard in &guards {
            let kept = is_owner_on_server(&mut admin, guard).await;
            // The guard is read second: if it is held now, it was also held when the server was read.
            assert!(kept || !guard.is_held(), "the loss was not reported: {guard:?}");
        }
    })
    .await;
    let kept = guards.iter().filter(|guard| guard.is_held()).count();
    println!("{kept} of 200 kept, {} faults injected", proxy.counts().faults);
}

/// Renewal scales well enough that no hold expires.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ten_thousand_holds_are_renewed_in_time() {
    redis_only!("reads or writes raw keys");
    own_process!();
    // With shards, each hold needs its own call. An unoptimized build on a busy machine sends only a few hundred per
    // second.
    let is_sharded = matches!(TestTopology::selected(), TestTopology::Cluster | TestTopology::Proxy);
    let (locks, lease) = if is_sharded { (2_000, 30) } else { (10_000, 12) };
    let lease = Duration::from_secs(lease);
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client_builder(&server).command_timeout(TIMEOUT).connect().await.unwrap();
    let (mut guards, mut acquires) = (Vec::new(), JoinSet::new());
    for n in 0..locks {
        let lock = client.lock(&format!("a{n}")).unwrap().renewed(lease).unwrap();
        acquires.spawn(async move { lock.acquire().await.unwrap() });
        if acquires.len() == 100 {
            guards.push(acquires.join_next().await.unwrap().unwrap());
        }
    }
    guards.extend(acquires.join_all().await);
    tokio::time::sleep(lease * 3 / 2).await;
    assert_eq!(guards.iter().filter(|guard| guard.is_held()).count(), locks);
    for guard in guards.iter().step_by(97) {
        assert!(is_owner_on_server(&mut admin, guard).await, "{guard:?}");
    }
    client.close_within(TIMEOUT * 2).await;
}

/// Released holds leave no timer behind, so only the last hold is renewed.
#[tokio::test]
async fn released_holds_are_not_renewed() {
    const LEASE: Duration = Duration::from_secs(3);
    own_process!();
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client_with_push(&server).await;
    let lock = client.lock("a").unwrap().renewed(LEASE).unwrap();
    for _ in 0..5_000 {
        assert_eq!(acquire_free(&lock).await.release().await.unwrap(), Outcome::Released);
    }
    let guard = acquire_free(&lock).await;
    let (start, before) = (Instant::now(), stats(&mut admin).await.scripts());
    tokio::time::sleep(LEASE * 4 / 3).await;
    let calls = stats(&mut admin).await.scripts() - before;
    let due = u64::try_from(start.elapsed().as_millis() / (LEASE / 3).as_millis()).unwrap();
    assert!((1..=due + 1).contains(&calls), "{calls} renewals where {due} are due");
    drop(guard);
}
