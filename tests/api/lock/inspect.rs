//! What `inspect` and `Busy` report about a hold.

use std::time::{Duration, UNIX_EPOCH};

use leasehold::{Holder, Outcome, Remaining, Seen};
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
    eventually("the hold ages", TIMEOUT, async || {
        current_hold(&lock).await.holder().held_for() >= Some(ms(30))
    })
    .await;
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
    let one = client(&server).await;
    let two = client(&server).await;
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
    let two = client(&server).await;
    let three = client(&server).await;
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
    two.close_within(TIMEOUT).await;
}

#[tokio::test]
async fn removed_expiry_is_reported_and_restored() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let key = key(&server, "a");
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let lock = two.lock("a").unwrap();
    // A renewal can come between these steps.
    eventually("the missing expiry is reported and left as it is", TIMEOUT, async || {
        admin.call(&["PERSIST", &key]).await;
        let reported = [current_hold(&lock).await.remaining(), assert_busy(&lock).await.remaining()];
        reported == [Remaining::NoExpiry; 2] && pttl(&mut admin, &key).await == -1
    })
    .await;
    guard.confirm().await.unwrap();
    assert!(pttl(&mut admin, &key).await > 0, "a renewal restores the expiry");
}
