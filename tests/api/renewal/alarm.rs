//! A loss that the server tells of: each lease here is so long that no renewal could have told it.

use std::time::{Duration, Instant};

use leasehold::{Client, Guard, LostReason, Outcome};
use leasehold_fencing::{Mark, Reissue};
use leasehold_testkit::{Admin, Server, eventually, stats};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, options, take};
use tokio::task::JoinSet;

use crate::renewal::support::{LEASE, Log, SOON, lost, quiet};

/// Renewed every 20 minutes.
const HOUR: Duration = Duration::from_secs(3_600);

/// How many keys the server watches, for whomever.
async fn tracked(admin: &mut Admin) -> usize {
    let info = admin.call(&["INFO", "stats"]).await.text();
    let keys = info.lines().find_map(|line| line.strip_prefix("tracking_total_keys:"));
    keys.and_then(|keys| keys.trim().parse().ok()).unwrap()
}

/// A hold of `name` that the server watches, and nothing else.
async fn watched(client: &Client, admin: &mut Admin, name: &str) -> Guard {
    let guard = take(&client.lock(name).unwrap().renewed(HOUR).unwrap()).await;
    eventually("it is watched", SOON, async || tracked(admin).await == 1).await;
    guard
}

#[tokio::test]
async fn case_x18_whatever_a_stranger_does_to_a_held_lock_is_told_at_once() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let log = Log::keep();
    let client = client(&server).await;
    let key = inspector.key("a");
    let ways: [(&[&str], LostReason); 7] = [
        (&["DEL", &key], LostReason::Gone),
        (&["SET", &key, "mine"], LostReason::Taken),
        (&["HDEL", &key, "<owner>"], LostReason::Taken),
        (&["RENAME", &key, "elsewhere"], LostReason::Gone),
        (&["PEXPIRE", &key, "0"], LostReason::Gone),
        (&["FLUSHDB"], LostReason::Gone),
        (&["FLUSHALL"], LostReason::Gone),
    ];
    for (nth, (way, reason)) in ways.into_iter().enumerate() {
        let guard = watched(&client, &mut inspector.admin, "a").await;
        let owner = inspector.holder("a").await.unwrap();
        let words: Vec<&str> =
            way.iter().map(|word| if *word == "<owner>" { &owner } else { *word }).collect();
        let begun = Instant::now();
        assert_eq!(inspector.admin.call(&words).await.error(), None, "{way:?}");
        assert_eq!(lost(&guard).await, reason, "{way:?}");
        println!("{}: told after {:?}", way[0], begun.elapsed());
        assert_eq!(guard.release().await.unwrap(), Outcome::Lost(reason));
        log.until("lock lost", nth + 1).await;
        inspector.admin.call(&["DEL", &key]).await;
        eventually("nothing is watched", SOON, async || tracked(&mut inspector.admin).await == 0).await;
    }
}

/// The server forgets whom to tell when the holder's own client changes the record.
#[tokio::test]
async fn a_lock_with_a_new_token_is_watched_again() {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let guard = watched(&client(&server).await, &mut admin, "a").await;
    let old = guard.token();
    let ahead = Mark::new(old.sequence() + 1, old.holder());
    assert!(guard.reissue(&old, ahead).await.unwrap() > old);
    eventually("it is watched again", SOON, async || tracked(&mut admin).await == 1).await;
    assert_eq!(admin.call(&["DEL", "t:a"]).await.int(), 1);
    assert_eq!(lost(&guard).await, LostReason::Gone);
}

#[tokio::test]
async fn fault_f12_an_eviction_is_told_at_once() {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let guard = watched(&client(&server).await, &mut admin, "a").await;
    for (name, value) in [("maxmemory-policy", "allkeys-random"), ("maxmemory", "1")] {
        assert_eq!(admin.call(&["CONFIG", "SET", name, value]).await.error(), None);
    }
    // Before each command, and for as long as there is something to evict.
    eventually("it is evicted", SOON, async || admin.call(&["DBSIZE"]).await.int() == 0).await;
    admin.call(&["CONFIG", "SET", "maxmemory", "0"]).await;
    assert_eq!(lost(&guard).await, LostReason::Gone);
}

/// Either connection ends just before the lock is deleted, or some time before.
#[tokio::test]
async fn fault_f19_fault_f20_a_new_connection_is_told_too() {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    for which in ["pubsub", "normal"] {
        for at_once in [true, false] {
            let guard = watched(&client, &mut admin, "a").await;
            let before = stats(&mut admin).await.scripts();
            let killed = admin.call(&["CLIENT", "KILL", "TYPE", which, "SKIPME", "yes"]).await;
            assert!(killed.int() >= 1, "{which}: {killed:?}");
            if !at_once {
                eventually("it is asked about", SOON, async || stats(&mut admin).await.scripts() > before)
                    .await;
                eventually("it is watched again", SOON, async || tracked(&mut admin).await == 1).await;
            }
            admin.call(&["DEL", "t:a"]).await;
            assert_eq!(lost(&guard).await, LostReason::Gone, "{which}, {at_once}");
        }
    }
}

/// A thousand holds and a flush: the questions go in batches.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_flush_is_no_storm() {
    const HOLDS: usize = 1_000;
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let client = options(&server).command_timeout(SOON).connect().await.unwrap();
    let mut takes = JoinSet::new();
    for n in 0..HOLDS {
        let lock = client.lock(&format!("a{n}")).unwrap().renewed(HOUR).unwrap();
        takes.spawn(async move { take(&lock).await });
    }
    let guards = takes.join_all().await;
    eventually("they are watched", SOON, async || tracked(&mut admin).await == HOLDS).await;
    let before = stats(&mut admin).await;
    admin.call(&["FLUSHALL"]).await;
    for guard in &guards {
        assert_eq!(lost(guard).await, LostReason::Gone);
    }
    client.close_within(SOON).await;
    let ran = (stats(&mut admin).await - before).scripts();
    // What a lost hold may have left is passed, each by a call of its own.
    let asked = ran.saturating_sub(HOLDS as u64);
    assert!((1..=HOLDS as u64 / 10).contains(&asked), "{asked} questions");
}

#[tokio::test]
async fn ones_own_renewals_and_releases_ask_nothing() {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    // The server knows the scripts from here on.
    let _ = take(&client.lock("b").unwrap()).await.release().await.unwrap();
    let guard = watched(&client, &mut admin, "a").await;
    let other = take(&client.lock("b").unwrap().renewed(HOUR).unwrap()).await;
    eventually("both are watched", SOON, async || tracked(&mut admin).await == 2).await;
    let before = stats(&mut admin).await;
    for _ in 0..3 {
        let _ = guard.extend_to(HOUR).await.unwrap();
        eventually("both are watched", SOON, async || tracked(&mut admin).await == 2).await;
    }
    assert_eq!(other.release().await.unwrap(), Outcome::Released);
    quiet(&mut admin, Duration::from_millis(500)).await;
    let ran = stats(&mut admin).await - before;
    assert_eq!(ran.scripts(), 4, "{ran:?}");
    assert!(guard.is_held());
}

/// Without the permission everything is as it was: the next renewal tells.
#[tokio::test]
async fn who_may_not_be_told_learns_it_at_the_next_renewal() {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let log = Log::keep();
    for denied in ["-client|tracking", "-client|caching", "-subscribe"] {
        assert_eq!(
            admin.call(&["ACL", "SETUSER", server.user(), "+client|tracking", denied]).await.error(),
            None
        );
        let client = client(&server).await;
        let guard = take(&client.lock("a").unwrap().renewed(LEASE).unwrap()).await;
        tokio::time::sleep(LEASE).await;
        assert!(guard.is_held(), "{denied}");
        assert_eq!(tracked(&mut admin).await, 0);
        admin.call(&["DEL", "t:a"]).await;
        assert_eq!(lost(&guard).await, LostReason::Gone, "{denied}");
    }
    assert_eq!(log.with("a renewal failed").len(), 0);
}
