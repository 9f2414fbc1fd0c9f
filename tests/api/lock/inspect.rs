//! What `inspect` and `Busy` report about a hold.

use std::time::Duration;

use leasehold::{Holder, Outcome, Remaining, Seen};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::{acquire_free, client, client_builder, redis_only, time_out_in_queue};

use crate::lock::support::{TIMEOUT, assert_busy, current_hold};
use crate::support::{key, pttl, until_queued};

#[tokio::test]
async fn inspect_counts_the_waiters() {
    let server = Server::start().await;
    let guard = acquire_free(&client(&server).await.lock("a").unwrap()).await;
    let lock = client(&server).await.lock("a").unwrap();
    assert_eq!(current_hold(&lock).await.waiters(), 0);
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
    let holder = busy.holder().unwrap().client().unwrap();
    assert_eq!(holder.owner(), guard.owner_id());
    assert_eq!((holder.label(), holder.process()), (Some("web-3"), Some(std::process::id())));
    assert!(matches!(busy.remaining(), Remaining::For(_)));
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
