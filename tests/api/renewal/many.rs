//! Many holds of one client, and many one after the other.

use std::time::{Duration, Instant};

use leasehold::{Guard, Outcome};
use leasehold_testkit::{Admin, Fault, Proxy, Server, stats};
use leasehold_tests::rng::Rng;
use leasehold_tests::{client, options, take};
use tokio::task::JoinSet;

use crate::renewal::support::{SOON, throughout};

/// Whether the server keeps the lock for this guard.
async fn is_kept(admin: &mut Admin, guard: &Guard) -> bool {
    let owner = admin.call(&["HGET", guard.lock(), "owner"]).await.maybe_text();
    owner.is_some_and(|owner| owner[1..] == guard.owner_id())
}

/// On a path that is slow, and breaks every now and then: each hold is kept, or its holder was told before
/// the server let go of it.
#[tokio::test]
async fn case_r6_on_a_bad_path_every_hold_is_kept_or_told_lost_in_time() {
    const LEASE: Duration = Duration::from_secs(3);
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let proxy = Proxy::to(&server);
    let client = leasehold::Client::builder(&proxy.url()).prefix(server.prefix()).connect().await.unwrap();
    let mut guards = Vec::new();
    for n in 0..200 {
        guards.push(take(&client.lock(&format!("a{n}")).unwrap().renewed(LEASE).unwrap()).await);
    }
    // The server knows the script: a call is one request.
    guards[0].extend_to(LEASE).await.unwrap();
    let mut rng = Rng::new(6);
    proxy.on_request(move |_| match rng.below(100) {
        0 | 1 => Some(Fault::Lost),
        2 | 3 => Some(Fault::Unanswered),
        delay => Some(Fault::Late(Duration::from_micros(delay * 300))),
    });
    throughout(LEASE * 4, async || {
        for guard in &guards {
            let kept = is_kept(&mut admin, guard).await;
            // Looked at afterwards: what is held now was held when the server was asked.
            assert!(kept || !guard.is_held(), "lost and not told: {guard:?}");
        }
    })
    .await;
    let kept = guards.iter().filter(|guard| guard.is_held()).count();
    println!("{kept} of 200 kept, {} requests struck", proxy.seen().struck);
}

/// Nothing that a renewal does grows with the number of holds so that one would come too late.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn case_r9_case_r10_ten_thousand_holds_are_renewed_in_time() {
    const LOCKS: usize = 10_000;
    const LEASE: Duration = Duration::from_secs(12);
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let client = options(&server).command_timeout(SOON).connect().await.unwrap();
    let (mut guards, mut takes) = (Vec::new(), JoinSet::new());
    for n in 0..LOCKS {
        let lock = client.lock(&format!("a{n}")).unwrap().renewed(LEASE).unwrap();
        takes.spawn(async move { lock.acquire().await.unwrap() });
        if takes.len() == 100 {
            guards.push(takes.join_next().await.unwrap().unwrap());
        }
    }
    guards.extend(takes.join_all().await);
    tokio::time::sleep(LEASE * 3 / 2).await;
    assert_eq!(guards.iter().filter(|guard| guard.is_held()).count(), LOCKS);
    for guard in guards.iter().step_by(97) {
        assert!(is_kept(&mut admin, guard).await, "{guard:?}");
    }
    client.close_within(SOON * 2).await;
}

/// Holds that are over leave no timer behind: only the last one is renewed.
#[tokio::test]
async fn case_r19_five_thousand_holds_that_are_over_are_not_renewed() {
    const LEASE: Duration = Duration::from_secs(3);
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().renewed(LEASE).unwrap();
    for _ in 0..5_000 {
        assert_eq!(take(&lock).await.release().await.unwrap(), Outcome::Released);
    }
    let guard = take(&lock).await;
    let (began, before) = (Instant::now(), stats(&mut admin).await.scripts());
    tokio::time::sleep(LEASE * 4 / 3).await;
    let ran = stats(&mut admin).await.scripts() - before;
    let due = u64::try_from(began.elapsed().as_millis() / (LEASE / 3).as_millis()).unwrap();
    assert!((1..=due + 1).contains(&ran), "{ran} renewals where {due} are due");
    drop(guard);
}
