//! Streams of a lock's latest state.

use std::time::Duration;

use futures_util::StreamExt;
use leasehold::{Client, ErrorKind, Guard, Outcome, Seen, Watch};
use leasehold_testkit::{Relay, Server, TestTopology, eventually, stats};
use leasehold_tests::topology::{SHARDED, skip_on};
use leasehold_tests::{
    acquire_free, builder_via, client, client_builder, client_without_push, ms, own_process, redis_only,
    until_push_works,
};
use tokio::task::JoinSet;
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
    let (lock, mut watch) = (holder.lock("a").unwrap(), watcher.lock("a").unwrap().watch());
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
    let holder = client_builder(&server).lease(ms(6_000)).connect().await.unwrap();
    follows_changes(&client_without_push(&server).await, &holder).await;
}

#[tokio::test]
async fn watch_does_not_report_renewals() {
    let server = Server::start().await;
    let guard = acquire_free(&client(&server).await.lock("a").unwrap().renewed(ms(20_000)).unwrap()).await;
    let mut watch = client(&server).await.lock("a").unwrap().watch();
    assert!(next(&mut watch).await.held().is_some());
    for _ in 0..5 {
        guard.confirm().await.unwrap();
        assert_silent(&mut watch, ms(100)).await;
    }
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert!(next(&mut watch).await.is_free());
}

#[tokio::test]
async fn watch_has_no_backlog() {
    let server = Server::start().await;
    let (lock, watched) =
        (client(&server).await.lock("a").unwrap(), client(&server).await.lock("a").unwrap());
    let (mut slow, mut fast) = (watched.watch(), watched.watch());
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
    let guard = acquire_free(&lock.fixed(ms(1_500)).unwrap()).await;
    server.admin().await.call(&["HDEL", guard.lock(), &guard.owner_id()]).await;
    // The record is now foreign, so its former holder leaves it to expire.
    while !matches!(next(&mut watch).await, Seen::Foreign(_)) {}
    drop(guard);
    assert!(next(&mut watch).await.is_free());
}

#[tokio::test]
async fn watch_reports_an_outage_once_and_then_recovers() {
    redis_only!("injects network faults");
    let server = Server::start().await;
    let relay = Relay::to(&server);
    let builder = builder_via(&relay, &server).command_timeout(ms(200)).retry(ms(10), ms(50), ms(10));
    let mut watch = builder.connect().await.unwrap().lock("a").unwrap().watch();
    assert!(next(&mut watch).await.is_free());
    relay.refuse();
    relay.cut();
    let error = within("the error", SOON, watch.next()).await.unwrap().unwrap_err();
    assert!(matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut), "{error}");
    let guard = acquire_free(&idle_client(&server).await.lock("a").unwrap()).await;
    assert_silent(&mut watch, ms(500)).await;
    relay.accept();
    assert_eq!(token(&next(&mut watch).await), Some(guard.token().sequence()));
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
    let holder = client_builder(&server).lease(ms(6_000)).connect().await.unwrap();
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
async fn watches_share_their_reads_and_stop_when_dropped() {
    redis_only!("reads or writes raw keys");
    let server = Server::dedicated().await;
    if skip_on(&[TestTopology::Proxy], "watches poll") || server.lacks("tracking", (7, 0)) {
        return;
    }
    let client = idle_client(&server).await;
    until_push_works(&client).await;
    let (mut admin, lock) = (server.admin().await, client.lock("a").unwrap());
    let mut watches: Vec<_> = (0..100).map(|_| lock.watch()).collect();
    futures_util::future::join_all(watches.iter_mut().map(next)).await;
    let before = stats(&mut admin).await;
    admin.call(&["SET", lock.name(), "other"]).await;
    for watch in &mut watches {
        assert!(matches!(next(watch).await, Seen::Foreign(_)));
    }
    assert!((stats(&mut admin).await - before).scripts() <= 3);
    drop(watches);
    sleep(ms(100)).await;
    let before = stats(&mut admin).await;
    admin.call(&["DEL", lock.name()]).await;
    sleep(ms(700)).await;
    assert_eq!((stats(&mut admin).await - before).scripts(), 0);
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
    let (mut admin, before) = (server.admin().await, stats(&mut server.admin().await).await);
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
    let (lock, other) = (client(&server).await.lock("a").unwrap(), client(&server).await.lock("a").unwrap());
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

/// Each group has its own server, on which one client holds and renews the locks.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn idle_watchers_send_no_more_than_idle_waiters() {
    const LOCKS: usize = 500;
    const LEASE: Duration = Duration::from_secs(3);
    own_process!();
    if skip_on(SHARDED, "locks with different hash tags cannot share a read") {
        return;
    }
    let measure = async |watches: bool| {
        let server = Server::dedicated().await;
        if server.lacks("tracking", (7, 0)) {
            return None;
        }
        let (holder, client) = (client_without_push(&server).await, client(&server).await);
        until_push_works(&client).await;
        let (mut guards, mut streams, mut waiters) = (Vec::new(), Vec::new(), JoinSet::new());
        for name in (0..LOCKS).map(|n| n.to_string()) {
            guards.push(acquire_free(&holder.lock(&name).unwrap().renewed(LEASE).unwrap()).await);
            let lock = client.lock(&name).unwrap();
            if watches {
                streams.extend((0..5).map(|_| lock.watch()));
            } else {
                waiters.spawn(async move { lock.acquire().await.map(drop) });
            }
        }
        futures_util::future::join_all(streams.iter_mut().map(next)).await;
        let last = holder.lock(&(LOCKS - 1).to_string()).unwrap();
        eventually("the waiters are queued", SOON, async || {
            watches || last.inspect().await.unwrap().held().is_some_and(|hold| hold.waiters() == 1)
        })
        .await;
        let mut admin = server.admin().await;
        let before = stats(&mut admin).await;
        sleep(LEASE).await;
        let calls = stats(&mut admin).await - before;
        assert!(guards.iter().all(|guard| guard.is_held()));
        // Each read of the watchers is preceded by three commands that start the tracking.
        Some(calls.scripts() + 3 * calls.of("client|caching"))
    };
    let (Some(watchers), Some(waiters)) = tokio::join!(measure(true), measure(false)) else { return };
    println!(
        "commands in one lease, with the renewals of {LOCKS} locks: watchers {watchers}, waiters {waiters}"
    );
    assert!(watchers <= waiters, "watchers sent {watchers} commands, and waiters {waiters}");
}
