//! Streams of a lock's latest state.

use std::time::Duration;

use futures_util::StreamExt;
use leasehold::{Client, ErrorKind, Guard, Seen, Watch};
use leasehold_testkit::{Server, eventually, stats};
use leasehold_tests::topology::{SHARDED, skip_on};
use leasehold_tests::{
    acquire_free, client, client_builder, client_without_push, ms, redis_only, until_push_works,
};
use tokio::time::{sleep, timeout};

use crate::support::{idle_client, key, until_queued, within};

/// Shorter than the safety check, so that only a push or a poll can deliver a change in time.
pub(crate) const SOON: Duration = Duration::from_secs(8);

pub(crate) async fn next<T>(watch: &mut Watch<T>) -> T {
    within("the next state", SOON, watch.next()).await.unwrap().unwrap()
}

pub(crate) async fn assert_silent<T: std::fmt::Debug>(watch: &mut Watch<T>, duration: Duration) {
    let item = timeout(duration, watch.next()).await;
    assert!(item.is_err(), "{item:?}");
}

fn token(seen: &Seen) -> Option<u64> {
    seen.held().map(|hold| hold.holder().token())
}

/// Skips states until `guard` is the holder, or the lock is not held if it is `None`.
async fn until_holder(watch: &mut Watch<Seen>, guard: Option<&Guard>) {
    while token(&next(watch).await) != guard.map(|guard| guard.token().sequence()) {}
}

async fn follows_changes(watcher: &Client, holder: &Client) {
    let lock = holder.lock("a").unwrap();
    let mut watch = watcher.lock("a").unwrap().watch();
    assert!(next(&mut watch).await.is_free());
    let first = acquire_free(&lock).await;
    assert_eq!(token(&next(&mut watch).await), Some(first.token().sequence()));
    let waiter = tokio::spawn({
        let lock = lock.clone();
        async move { lock.acquire().await.unwrap() }
    });
    until_queued(&lock, 1).await;
    // A dropped guard is released on the connection that tracks keys.
    drop(first);
    let second = waiter.await.unwrap();
    until_holder(&mut watch, Some(&second)).await;
    second.confirm().await.unwrap();
    // Let the reads that these writes have caused pass, so that they cannot find the release by chance.
    sleep(ms(150)).await;
    drop(second);
    until_holder(&mut watch, None).await;
}

#[tokio::test]
async fn watch_reports_the_current_state_and_then_each_change() {
    let server = Server::start().await;
    follows_changes(&idle_client(&server).await, &idle_client(&server).await).await;
}

#[tokio::test]
async fn watch_reports_the_changes_of_its_own_client() {
    let server = Server::start().await;
    let client = idle_client(&server).await;
    follows_changes(&client, &client).await;
}

#[tokio::test]
async fn watch_polls_without_a_push_connection() {
    let server = Server::start().await;
    let holder = client_builder(&server).lease(ms(18_000)).connect().await.unwrap();
    follows_changes(&client_without_push(&server).await, &holder).await;
}

#[tokio::test]
async fn watch_has_no_backlog() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap();
    let watched = client(&server).await.lock("a").unwrap();
    let mut slow = watched.watch();
    let mut fast = watched.watch();
    assert!(next(&mut slow).await.is_free());
    let mut guard = None;
    for _ in 0..2 {
        drop(guard.take());
        guard = Some(lock.acquire().await.unwrap());
        until_holder(&mut fast, guard.as_ref()).await;
    }
    let seen = within("the latest state", SOON, StreamExt::next(&mut slow)).await.unwrap().unwrap();
    assert_eq!(token(&seen), guard.map(|guard| guard.token().sequence()));
}

#[tokio::test]
async fn a_new_watch_starts_with_a_fresh_read() {
    let server = Server::start().await;
    let lock = client_without_push(&server).await.lock("a").unwrap();
    let mut older = lock.watch();
    assert!(next(&mut older).await.is_free());
    assert!(next(&mut lock.watch()).await.is_free());
    let guard = acquire_free(&client(&server).await.lock("a").unwrap()).await;
    assert_eq!(token(&next(&mut lock.watch()).await), Some(guard.token().sequence()));
}

#[tokio::test]
async fn watch_ends_with_an_error_when_the_client_is_closed() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let mut started = lock.watch();
    assert!(next(&mut started).await.is_free());
    client.close_within(SOON).await;
    for mut watch in [started, lock.watch()] {
        assert_eq!(
            within("the error", SOON, watch.next()).await.unwrap().unwrap_err().kind(),
            ErrorKind::Closed
        );
        assert!(watch.next().await.is_none());
        assert!(watch.next().await.is_none());
    }
}

#[tokio::test]
async fn watch_reports_an_expiry_that_the_server_has_not_noticed() {
    redis_only!("configures the server");
    // At this rate, the server looks for expired keys once a second.
    let server = Server::builder().arg("hz", "1").dedicated().start().await;
    let lock = client(&server).await.lock("a").unwrap();
    // Among so many keys with an expiry, it rarely samples the lock.
    let fill = "for i = 1, 20000 do redis.call('SET', KEYS[1] .. i, '', 'PX', 600000) end";
    let filled = server.admin().await.call(&["EVAL", fill, "1", &format!("{{{}}}", lock.name())]).await;
    assert_eq!(filled.error(), None);
    let mut watch = client(&server).await.lock("a").unwrap().watch();
    assert!(next(&mut watch).await.is_free());
    let guard = acquire_free(&lock.fixed(ms(4_000)).unwrap()).await;
    server.admin().await.call(&["HDEL", guard.lock(), &guard.owner_id()]).await;
    // The record is now foreign, so its former holder leaves it to expire.
    while !matches!(next(&mut watch).await, Seen::Foreign(_)) {}
    drop(guard);
    assert!(next(&mut watch).await.is_free());
}

#[tokio::test]
async fn watch_polls_if_the_user_may_not_track_keys() {
    redis_only!("needs an ACL");
    let server = Server::dedicated().await;
    if server.lacks("tracking", (7, 0)) {
        return;
    }
    let denied = server.admin().await.call(&["ACL", "SETUSER", server.user(), "-client|tracking"]).await;
    assert_eq!(denied.error(), None);
    let holder = client_builder(&server).lease(ms(18_000)).connect().await.unwrap();
    follows_changes(&client(&server).await, &holder).await;
}

#[tokio::test]
async fn an_unreadable_lock_does_not_fail_the_other_watches() {
    redis_only!("needs an ACL");
    let server = Server::start().await;
    let client = client_builder(&server).prefix("").connect().await.unwrap();
    let mut denied = client.lock("outside-the-acl").unwrap().watch();
    let mut allowed = client.lock(&key(&server, "a")).unwrap().watch();
    let (error, seen) = tokio::join!(denied.next(), next(&mut allowed));
    assert_eq!(error.unwrap().unwrap_err().kind(), ErrorKind::Denied);
    assert!(seen.is_free());
}

#[tokio::test]
async fn dropped_watches_leave_nothing_in_the_tracking_table() {
    redis_only!("reads the server's statistics");
    let server = Server::dedicated().await;
    if skip_on(SHARDED, "reads the statistics of one server") || server.lacks("tracking", (7, 0)) {
        return;
    }
    let client = idle_client(&server).await;
    until_push_works(&client).await;
    let tracks = async |count: usize| {
        let info = server.admin().await.call(&["INFO", "stats"]).await.text();
        info.contains(&format!("tracking_total_keys:{count}\r"))
    };
    let mut watches = ["a", "b"].map(|name| client.lock(name).unwrap().watch());
    futures_util::future::join_all(watches.iter_mut().map(next)).await;
    assert!(tracks(2).await);
    drop(watches);
    eventually("no key is tracked", SOON, async || tracks(0).await).await;

    // This watch is dropped while its first read is in flight.
    let mut watch = client.lock("c").unwrap().watch();
    let mut admin = server.admin().await;
    let before = stats(&mut server.admin().await).await;
    assert_eq!(admin.call(&["CLIENT", "PAUSE", "60000", "WRITE"]).await.error(), None);
    let read_is_paused = eventually("the read arrives", SOON, async || {
        let clients = admin.call(&["CLIENT", "LIST"]).await.text();
        clients.lines().any(|line| line.contains(" name=leasehold-") && line.contains(" flags=b"))
    });
    tokio::select! {
        state = watch.next() => panic!("the server is paused, but the watch returned {state:?}"),
        () = read_is_paused => {}
    }
    drop(watch);
    assert_eq!(admin.call(&["CLIENT", "UNPAUSE"]).await.error(), None);
    eventually("the read ends", SOON, async || (stats(&mut admin).await - before.clone()).scripts() > 0)
        .await;
    eventually("no key is tracked", SOON, async || tracks(0).await).await;
    assert_eq!(admin.call(&["DBSIZE"]).await.int(), 0);
}

#[tokio::test]
async fn dropping_a_watch_does_not_silence_other_watches() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap();
    let other = client(&server).await.lock("a").unwrap();
    let mut watches = [other.watch(), lock.watch()];
    assert!(next(&mut watches[0]).await.is_free());
    // A watch starts when it is first polled. This one is therefore its client's only watch, and the next is not.
    assert!(next(&mut lock.watch()).await.is_free());
    assert!(next(&mut watches[1]).await.is_free());
    assert!(next(&mut lock.watch()).await.is_free());
    assert_silent(&mut watches[0], ms(150)).await;
    let guard = acquire_free(&client(&server).await.lock("a").unwrap()).await;
    for watch in &mut watches {
        until_holder(watch, Some(&guard)).await;
    }
}
