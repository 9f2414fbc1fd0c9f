//! Sharing a lock with `SET NX` clients, and with a stand-in for Redisson's waiters. The `system` tests use Redisson itself.

use std::time::Duration;

use fred::interfaces::ClientLike as _;
use fred::types::{Builder, config::Config};
use futures_util::future::join_all;
use leasehold::{Client, ErrorKind, Holder, Outcome, QuorumClient};
use leasehold_fencing::Issuer;
use leasehold_testkit::{Admin, Server, eventually};
use leasehold_tests::topology::{NOT_STANDALONE, skip_on};
use leasehold_tests::{
    COMMAND_TIMEOUT, acquire_free, client, client_with_push, client_without_push, ms, redis_only,
};
use tokio::time::timeout;

use crate::lock::support::{TIMEOUT, assert_busy};
use crate::support::{key, pttl, side_key, until_queued};

#[tokio::test]
async fn set_nx_lock_is_busy_and_is_waited_for() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let key = key(&server, "a");
    for client in [client(&server).await, client_without_push(&server).await] {
        let lock = client.lock("a").unwrap();
        admin.call(&["SET", &key, "4f1c", "NX", "PX", "60000"]).await;
        assert_eq!(assert_busy(&lock).await.holder(), Some(&Holder::Foreign { kind: "string".into() }));
        let release = async {
            let queue = side_key(&server, "a", "queue");
            eventually("the waiter is queued", TIMEOUT, async || {
                admin.call(&["ZCARD", &queue]).await.int() == 1
            })
            .await;
            admin.call(&["DEL", &key]).await;
        };
        let (guard, ()) = tokio::join!(timeout(TIMEOUT, lock.acquire()), release);
        assert_eq!(
            guard.expect("the waiter notices the release").unwrap().release().await.unwrap(),
            Outcome::Released
        );

        admin.call(&["SET", &key, "4f1c", "NX", "PX", "200"]).await;
        assert_eq!(lock.acquire().await.unwrap().release().await.unwrap(), Outcome::Released);
    }
}

/// Subscribes as a Redisson client that waits for these locks does.
async fn redisson_waiter(server: &Server, names: &[String]) -> Admin {
    let mut waiter = server.admin().await;
    for name in names {
        waiter.call(&["SUBSCRIBE", &format!("redisson_lock__channel:{{{}}}", key(server, name))]).await;
    }
    waiter
}

async fn expect_wake_up(waiter: &mut Admin, cause: &str) {
    let message =
        timeout(TIMEOUT, waiter.next()).await.unwrap_or_else(|_| panic!("no message after {cause}"));
    assert_eq!(message.array()[2].text(), "0");
}

/// The restricted test user may not publish to Redisson's channels.
async fn unrestricted_client(server: &Server) -> Client {
    let builder = Client::builder(&server.admin_url()).prefix(server.prefix());
    builder.command_timeout(COMMAND_TIMEOUT).connect().await.unwrap()
}

#[tokio::test]
async fn every_end_of_a_hold_wakes_redisson() {
    redis_only!("shares locks with other libraries");
    if skip_on(NOT_STANDALONE, "the stand-in subscribes on one server") {
        return;
    }
    let server = Server::dedicated().await;
    let client = unrestricted_client(&server).await;
    let names: Vec<_> = (0..64).map(|number| format!("lock-{number}")).collect();
    let mut waiter = redisson_waiter(&server, &names).await;
    let locks: Vec<_> = names.iter().map(|name| client.lock(name).unwrap()).collect();

    let guards = join_all(locks.iter().map(acquire_free)).await;
    join_all(guards.into_iter().map(leasehold::Guard::release)).await;
    for _ in &locks {
        expect_wake_up(&mut waiter, "a batch of releases").await;
    }

    let guard = locks[0].acquire().await.unwrap();
    assert_eq!(
        locks[0].force_release(&locks[0].inspect().await.unwrap()).await.unwrap(),
        leasehold::Evicted::Freed
    );
    expect_wake_up(&mut waiter, "a forced release").await;
    drop(guard);

    let resting = locks[1].clone().min_hold(Duration::from_secs(20)).unwrap();
    assert_eq!(resting.acquire().await.unwrap().release().await.unwrap(), Outcome::Released);
    expect_wake_up(&mut waiter, "the start of a rest").await;

    let others = [Server::dedicated().await, Server::dedicated().await];
    let quorum = QuorumClient::builder([&server, &others[0], &others[1]].map(Server::admin_url));
    let quorum =
        quorum.prefix(server.prefix()).settle(ms(0)).command_timeout(TIMEOUT).connect().await.unwrap();
    assert_eq!(
        quorum.lock(&names[2]).unwrap().acquire().await.unwrap().release().await.unwrap(),
        Outcome::Released
    );
    expect_wake_up(&mut waiter, "the release of a quorum lock").await;
}

#[tokio::test]
async fn release_leaves_the_lock_to_redisson_before_the_next_waiter() {
    redis_only!("shares locks with other libraries");
    if skip_on(NOT_STANDALONE, "the stand-in subscribes on one server") {
        return;
    }
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let one = unrestricted_client(&server).await;
    let two = unrestricted_client(&server).await;
    let _waiter = redisson_waiter(&server, &["a".into()]).await;
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    let lock = two.lock("a").unwrap();
    let release = async {
        until_queued(&lock, 1).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    };
    let (next, ()) = tokio::join!(timeout(TIMEOUT, lock.acquire()), release);
    // A token is the server's time of the acquisition.
    let acquired_at = next.expect("the waiter acquires after an unused yield").unwrap().token().sequence();
    let yielded_at: u64 =
        admin.call(&["HGET", &side_key(&server, "a", "waiters"), "y"]).await.text().parse().unwrap();
    assert!(acquired_at >= yielded_at + 50_000, "acquired {} µs after the release", acquired_at - yielded_at);
}

/// The first waiters may leave while Redisson holds the lock, and the last one must not sleep through the previous lease.
#[tokio::test]
async fn yield_is_announced_to_every_waiting_client() {
    redis_only!("shares locks with other libraries");
    if skip_on(NOT_STANDALONE, "the stand-in subscribes on one server") {
        return;
    }
    let server = Server::dedicated().await;
    let holder = unrestricted_client(&server).await;
    let first = client_with_push(&server).await;
    let last = client_with_push(&server).await;
    let _waiter = redisson_waiter(&server, &["a".into()]).await;
    let lock = holder.lock("a").unwrap();
    let guard = acquire_free(&lock).await;
    let mut waiters = tokio::task::JoinSet::new();
    for (queued, client) in (1..).zip(std::iter::repeat_n(&first, 9).chain([&last])) {
        let waiting = client.lock("a").unwrap();
        waiters.spawn(async move { waiting.acquire().await });
        until_queued(&lock, queued).await;
    }
    let mut monitor = server.admin().await;
    monitor.call(&["PSUBSCRIBE", &format!("{}push:*", server.prefix())]).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    for _ in [&first, &last] {
        let message = timeout(TIMEOUT, monitor.next()).await.expect("each client gets a message");
        assert!(message.array()[3].text().starts_with("r "), "{message:?}");
    }
    tokio::join!(first.close_within(TIMEOUT), last.close_within(TIMEOUT));
}

#[tokio::test]
async fn issuer_and_lock_use_the_same_redisson_counter() {
    redis_only!("shares locks with other libraries");
    if skip_on(NOT_STANDALONE, "the issuer has a plain connection") {
        return;
    }
    let server = Server::start().await;
    let client =
        Client::builder(&server.admin_url()).prefix(server.prefix()).redisson().connect().await.unwrap();
    let redis = Builder::from_config(Config::from_url(&server.admin_url()).unwrap()).build().unwrap();
    redis.init().await.unwrap();
    let issuer = Issuer::new(redis).redisson();
    for name in ["a", "a:{b}", "{a}:queue"] {
        let token = acquire_free(&client.lock(name).unwrap()).await.token();
        assert_eq!(issuer.current(token.resource()).await.unwrap(), Some(token.sequence()), "{name}");
    }
}

#[tokio::test]
async fn redisson_option_uses_a_counter_that_never_expires() {
    redis_only!("shares locks with other libraries");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let counter = format!("redisson_lock_token:{{{}}}", key(&server, "a"));
    let builder = || {
        Client::builder(&server.admin_url())
            .prefix(server.prefix())
            .command_timeout(COMMAND_TIMEOUT)
            .redisson()
    };
    let plain = builder().plain_tokens().connect().await.unwrap();
    admin.call(&["SET", &counter, "7"]).await;
    let guard = acquire_free(&plain.lock("a").unwrap()).await;
    assert_eq!(guard.token().sequence(), 8);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);

    let client = builder().connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    // The second time, the counter is ahead of the clock.
    for ahead in ["1", "3600000000"] {
        let javas_token = admin.call(&["INCRBY", &counter, ahead]).await.int();
        let guard = client.adopt(&acquire_free(&lock).await.hand_off().unwrap()).await.unwrap();
        let ours = i64::try_from(guard.token().sequence()).unwrap();
        assert!(ours > javas_token);
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        assert_eq!(admin.call(&["INCR", &counter]).await.int(), ours + 1);
        assert_eq!(pttl(&mut admin, &counter).await, -1);
    }
    let quorum = QuorumClient::builder([1, 2, 3].map(|_| server.address())).redisson().connect().await;
    let error = quorum.unwrap_err();
    assert!(error.kind() == ErrorKind::Invalid && error.to_string().contains("Redisson"), "{error}");
}
