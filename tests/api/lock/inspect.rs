//! What `inspect` and `Busy` report about a hold.

use std::time::{Duration, UNIX_EPOCH};

use leasehold::{ErrorKind, Holder, Lock, Outcome, Remaining, Seen};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::topology::is_memory;
use leasehold_tests::{acquire_free, client, client_builder, ms, redis_only, time_out_in_queue};

use crate::lock::support::{TIMEOUT, assert_busy, current_hold};
use crate::support::{key, pttl, until_queued};

#[tokio::test]
async fn inspect_reports_holder_age_lease_and_waiters() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let one = client_builder(&server).label("web-3").lease(Duration::from_secs(20)).connect().await.unwrap();
    let two = client(&server).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let lock = two.lock("a").unwrap();
    tokio::time::sleep(ms(30)).await; // so that the hold has a measurable age
    let hold = current_hold(&lock).await;
    let holder = hold.holder();
    assert_eq!(holder.owner(), guard.owner_id());
    assert_eq!(holder.token(), guard.token().sequence());
    assert_eq!(holder.label(), Some("web-3"));
    assert_eq!(holder.process(), Some(std::process::id()));
    assert!(holder.host().is_some_and(|host| !host.is_empty()));
    assert_eq!(holder.lease(), Some(Duration::from_secs(20)));
    let held_for = holder.held_for().unwrap();
    assert!(held_for >= ms(25) && held_for < TIMEOUT, "{held_for:?}");
    if !is_memory() {
        // `since` comes from the server's clock.
        let now = admin.call(&["TIME"]).await.texts()[0].parse::<u64>().unwrap();
        let since = holder.since().unwrap().duration_since(UNIX_EPOCH).unwrap().as_secs();
        assert!((now - 10..=now).contains(&since), "{since} of {now}");
    }
    let Remaining::For(remaining) = hold.remaining() else { panic!("{hold:?}") };
    assert!(remaining > Duration::from_secs(10) && remaining <= Duration::from_secs(20));
    assert!(hold.renewed_ago().unwrap() < TIMEOUT);
    assert_eq!(hold.waiters(), 0);

    let waiters = [lock.clone(), lock.clone()].map(|lock| tokio::spawn(async move { lock.acquire().await }));
    until_queued(&lock, 2).await;
    for waiter in waiters {
        waiter.abort();
    }
    until_queued(&lock, 0).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert!(matches!(lock.inspect().await.unwrap(), Seen::Free { waiters: 0 }));
}

#[tokio::test]
async fn inspect_reports_the_last_renewal() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().renewed(ms(1_200)).unwrap();
    let guard = acquire_free(&lock).await;
    let mut oldest = Duration::ZERO;
    eventually("a renewal resets the time since the last renewal", TIMEOUT, async || {
        let ago = current_hold(&lock).await.renewed_ago().unwrap();
        oldest = oldest.max(ago);
        oldest > ago + ms(100)
    })
    .await;
    let hold = current_hold(&lock).await;
    assert!(hold.holder().held_for().unwrap() > ms(300), "a renewal does not reset the hold's age");
    assert_eq!(hold.holder().token(), guard.token().sequence());
}

#[tokio::test]
async fn handed_over_hold_shows_its_label_once_claimed() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let guard = acquire_free(&one.lock("a").unwrap().label("first").unwrap()).await;
    let lock = two.lock("a").unwrap().label("second").unwrap();
    assert_eq!(current_hold(&lock).await.holder().label(), Some("first"));
    let waiter = tokio::spawn({
        let lock = lock.clone();
        async move { lock.acquire().await.unwrap() }
    });
    until_queued(&lock, 1).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let next = waiter.await.unwrap();
    eventually("the grant is claimed", TIMEOUT, async || {
        current_hold(&lock).await.holder().label() == Some("second")
    })
    .await;
    let hold = current_hold(&lock).await;
    assert_eq!(hold.holder().owner(), next.owner_id());
    assert_eq!(hold.holder().token(), next.token().sequence());
}

#[tokio::test]
async fn busy_reports_holder_lease_and_queue_position() {
    let server = Server::start().await;
    let one = client_builder(&server).label("web-3").connect().await.unwrap();
    let (two, three) = (client(&server).await, client(&server).await);
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let busy = assert_busy(&two.lock("a").unwrap()).await;
    let Some(Holder::Client(holder)) = busy.holder() else { panic!("{busy:?}") };
    assert_eq!(holder.owner(), guard.owner_id());
    assert_eq!((holder.label(), holder.token()), (Some("web-3"), guard.token().sequence()));
    assert!(holder.held_for().is_some() && holder.since().is_some());
    let Remaining::For(remaining) = busy.remaining() else { panic!("{busy:?}") };
    assert!(remaining > Duration::from_secs(20) && remaining <= Duration::from_secs(30));
    assert_eq!(busy.place(), None, "a try does not queue");
    let text = busy.to_string();
    assert!(text.contains("web-3") && text.contains(&std::process::id().to_string()), "{text}");

    let waiting = two.lock("a").unwrap();
    let first = tokio::spawn(async move { waiting.acquire().await });
    until_queued(&three.lock("a").unwrap(), 1).await;
    let busy = time_out_in_queue(&three.lock("a").unwrap()).await;
    assert_eq!(busy.place(), Some(2), "behind the first waiter");
    assert_eq!(busy.holder().unwrap().client().unwrap().owner(), guard.owner_id());
    assert!(busy.to_string().contains("position 2"), "{busy}");
    until_queued(&three.lock("a").unwrap(), 1).await;
    first.abort();
}

#[tokio::test]
async fn removed_expiry_is_reported_and_restored() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let key = key(&server, "a");
    let guard = acquire_free(&one.lock("a").unwrap().renewed(Duration::from_secs(6)).unwrap()).await;
    let lock = two.lock("a").unwrap();
    // A renewal can come between these steps.
    eventually("the missing expiry is reported and left as it is", TIMEOUT, async || {
        admin.call(&["PERSIST", &key]).await;
        let reported = [current_hold(&lock).await.remaining(), assert_busy(&lock).await.remaining()];
        reported == [Remaining::NoExpiry; 2] && pttl(&mut admin, &key).await == -1
    })
    .await;
    eventually("a renewal restores the expiry", TIMEOUT, async || pttl(&mut admin, &key).await > 0).await;
    assert!(guard.is_held());
}

#[tokio::test]
async fn inspect_agrees_across_clients() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let locks = [one.lock("a").unwrap(), two.lock("a").unwrap()];
    for lock in &locks {
        assert!(lock.inspect().await.unwrap().is_free());
    }
    let guard = acquire_free(&locks[0]).await;
    for lock in &locks {
        assert!(!lock.inspect().await.unwrap().is_free());
    }
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    for lock in &locks {
        assert!(lock.inspect().await.unwrap().is_free());
    }
}

#[tokio::test]
async fn inspect_distinguishes_free_held_and_unreachable() {
    let server = Server::dedicated().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let (mine, theirs) = (one.lock("a").unwrap(), two.lock("a").unwrap());
    assert!(matches!(mine.inspect().await.unwrap(), Seen::Free { waiters: 0 }));
    let guard = acquire_free(&mine).await;
    for lock in [&mine, &theirs] {
        let seen = lock.inspect().await.unwrap();
        assert_eq!(seen.held().unwrap().holder().owner(), guard.owner_id());
    }
    assert!(!is_held_by(&theirs, &acquire_free(&two.lock("b").unwrap()).await.owner_id()).await);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert!(theirs.inspect().await.unwrap().is_free());
    server.kill().await;
    let error = mine.inspect().await.expect_err("an unreachable server is an error");
    assert!(matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut), "{error}");
}

async fn is_held_by(lock: &Lock, owner: &str) -> bool {
    lock.inspect().await.unwrap().held().is_some_and(|hold| hold.holder().owner() == owner)
}
