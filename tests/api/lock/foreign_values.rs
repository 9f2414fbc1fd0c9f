//! Keys that hold something other than a leasehold record, such as application data or a Redisson lock. They
//! are never overwritten, waited for without limit, or reported as free.

use leasehold::{ErrorKind, Evicted, Holder, Outcome, Remaining, Seen};
use leasehold_testkit::{Admin, Server, eventually, keys};
use leasehold_tests::{Limited, acquire_free, client, ms, redis_only, retry_if_late};

use crate::lock::support::{TIMEOUT, record};
use crate::support::{exists, key, pttl, side_key, until_queued};

/// Returns each Redis type that a lock cannot have, with a command that creates it at `key`.
fn non_lock_values(key: &str) -> Vec<(&'static str, Vec<String>)> {
    let split = |line: &str| line.split(' ').map(str::to_owned).collect::<Vec<_>>();
    vec![
        ("string", split(&format!("SET {key} user-data"))),
        ("list", split(&format!("RPUSH {key} a b"))),
        ("set", split(&format!("SADD {key} a"))),
        ("zset", split(&format!("ZADD {key} 1 a"))),
        ("stream", split(&format!("XADD {key} * a 1"))),
    ]
}

#[tokio::test]
async fn data_at_the_name_is_an_error() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    let lock = client.lock("a").unwrap();
    for (kind, create) in non_lock_values(&key) {
        admin.call(&["DEL", &key]).await;
        assert_eq!(admin.call(&create).await.error(), None);
        let before = admin.call(&["DUMP", &key]).await;
        let attempts = async {
            [
                lock.no_wait().acquire().await.unwrap_err(),
                lock.acquire().await.unwrap_err(),
                lock.max_wait(TIMEOUT * 10).acquire().await.unwrap_err(),
                lock.wait_until_free().await.unwrap_err(),
            ]
        };
        let errors = tokio::time::timeout(TIMEOUT, attempts).await.expect("every call returns");
        for error in errors {
            assert_eq!(error.kind(), ErrorKind::Foreign, "{kind}: {error}");
            assert!(error.to_string().contains(lock.name()), "{error}");
            assert!(error.to_string().contains("use another name or a prefix"), "{error}");
        }
        let Seen::Foreign(seen) = lock.inspect().await.unwrap() else { panic!("{kind} is foreign") };
        assert_eq!((seen.kind(), seen.remaining()), (kind, Remaining::NoExpiry));
        assert_eq!(admin.call(&["DUMP", &key]).await, before, "{kind}: the value changed");
        assert_eq!(pttl(&mut admin, &key).await, -1, "{kind}: the value was given an expiry");
    }
    admin.call(&["DEL", &key]).await;
    assert_eq!(
        acquire_free(&lock).await.release().await.unwrap(),
        Outcome::Released,
        "the name is usable again"
    );
}

#[tokio::test]
async fn overwritten_hold_is_lost_and_the_data_is_kept() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    let guard = acquire_free(&client.lock("a").unwrap().renewed(ms(900)).unwrap()).await;
    admin.call(&["SET", &key, "data"]).await;
    tokio::time::timeout(TIMEOUT, guard.lost()).await.expect("the next renewal reports the loss");
    drop(guard);
    client.close_within(TIMEOUT).await;
    assert_eq!(admin.call(&["GET", &key]).await.text(), "data");
    assert_eq!(pttl(&mut admin, &key).await, -1);
}

#[tokio::test]
async fn side_key_of_the_wrong_type_is_named_in_the_error() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let side = |name: &str, suffix: &str| side_key(&server, name, suffix);
    let set = async |admin: &mut Admin, key: &str| drop(admin.call(&["SET", key, "not-a-number"]).await);

    let fence = side("a", "fence");
    set(&mut admin, &fence).await;
    let error = client.lock("a").unwrap().no_wait().acquire().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::WrongKind, "{error}");
    assert!(error.to_string().contains(&fence), "{error}");
    assert!(!exists(&mut admin, &key(&server, "a")).await, "no holder is written without a token");

    let held = acquire_free(&client.lock("b").unwrap()).await;
    let queue = side("b", "queue");
    set(&mut admin, &queue).await;
    let lock = client.lock("b").unwrap();
    let error =
        tokio::time::timeout(TIMEOUT, lock.acquire()).await.expect("the acquire returns").unwrap_err();
    assert_eq!(error.kind(), ErrorKind::WrongKind, "{error}");
    assert!(error.to_string().contains(&queue), "{error}");
    assert_eq!(
        held.release().await.unwrap(),
        Outcome::Released,
        "a broken side key does not prevent the release"
    );

    let held = acquire_free(&client.lock("c").unwrap()).await;
    let waiters = side("c", "waiters");
    set(&mut admin, &waiters).await;
    let lock = client.lock("c").unwrap();
    let error =
        tokio::time::timeout(TIMEOUT, lock.acquire()).await.expect("the acquire returns").unwrap_err();
    assert_eq!(error.kind(), ErrorKind::WrongKind, "{error}");
    assert!(error.to_string().contains(&waiters), "{error}");
    assert_eq!(held.release().await.unwrap(), Outcome::Released);
    assert!(!exists(&mut admin, &key(&server, "c")).await);
}

#[tokio::test]
async fn foreign_record_without_expiry_is_an_error() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    admin.call(&["HSET", &key, "4f5a:1", "1"]).await; // a Redisson record without a lease
    let lock = client.lock("a").unwrap();
    let error =
        tokio::time::timeout(TIMEOUT, lock.acquire()).await.expect("the acquire returns").unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Foreign, "{error}");
    assert!(error.to_string().contains("expiry"), "{error}");
    let Seen::Foreign(seen) = lock.inspect().await.unwrap() else { panic!("foreign") };
    assert_eq!((seen.kind(), seen.remaining()), ("hash", Remaining::NoExpiry));
    assert!(seen.value().contains("4f5a:1"), "{}", seen.value());
    assert_eq!(pttl(&mut admin, &key).await, -1);
}

#[tokio::test]
async fn every_key_has_an_expiry_at_every_stage() {
    redis_only!("reads or writes raw keys");
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let assert_all_expire = async |admin: &mut Admin, stage: &str| {
        for key in keys(admin).await {
            assert_ne!(pttl(admin, &key).await, -1, "{key} has no expiry after {stage}");
        }
    };
    let lock = two.lock("a").unwrap();
    let guard = acquire_free(&one.lock("a").unwrap()).await;
    assert_all_expire(&mut admin, "acquire").await;
    let waiter = tokio::spawn({
        let lock = lock.clone();
        async move { lock.acquire().await.unwrap() }
    });
    until_queued(&lock, 1).await;
    assert_all_expire(&mut admin, "enqueue").await;
    guard.extend_to(TIMEOUT * 20).await.unwrap();
    assert_all_expire(&mut admin, "extend").await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_all_expire(&mut admin, "hand over").await;
    let next = waiter.await.unwrap();
    assert_all_expire(&mut admin, "claim").await;
    next.confirm().await.unwrap();
    assert_all_expire(&mut admin, "renew").await;
    let _ =
        retry_if_late(async || one.lock("a").unwrap().max_wait(ms(200)).acquire().await).await.unwrap_busy();
    assert_all_expire(&mut admin, "timeout").await;
    assert_eq!(lock.force_release(&lock.inspect().await.unwrap()).await.unwrap(), leasehold::Evicted::Freed);
    assert_all_expire(&mut admin, "force").await;
    drop(next);
    one.close_within(TIMEOUT).await;
    two.close_within(TIMEOUT).await;
    assert_all_expire(&mut admin, "close").await;
}

#[tokio::test]
async fn redisson_lock_is_respected_and_waited_for() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    let redisson_owner = "285475da-9152-4c83-822a-67ee2f116a79:52";
    admin.call(&["HSET", &key, redisson_owner, "1"]).await;
    admin.call(&["PEXPIRE", &key, "60000"]).await;
    let lock = client.lock("a").unwrap();
    let busy = lock.no_wait().acquire().await.unwrap_busy();
    assert_eq!(busy.holder(), Some(&Holder::Foreign { kind: "hash".to_owned() }));
    assert!(matches!(busy.remaining(), Remaining::For(span) if span <= ms(60_000)));
    let Seen::Foreign(seen) = lock.inspect().await.unwrap() else { panic!("foreign") };
    assert!(seen.value().contains(redisson_owner), "{}", seen.value());
    let release = async {
        eventually(
            "the waiter is queued",
            TIMEOUT,
            async || matches!(lock.inspect().await.unwrap(), Seen::Foreign(seen) if seen.waiters() == 1),
        )
        .await;
        admin.call(&["DEL", &key]).await;
    };
    let guard = tokio::join!(tokio::time::timeout(TIMEOUT, lock.acquire()), release).0.unwrap().unwrap();
    assert!(record(&mut admin, &key).await.iter().all(|(field, _)| field != redisson_owner));
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn force_release_removes_only_the_inspected_foreign_record() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    let lock = client.lock("a").unwrap();
    for (kind, create, change) in [
        ("hash", ["HSET", &key, "x:1", "1"], ["HSET", &key, "x:1", "2"]),
        ("string", ["SET", &key, "v1", "KEEPTTL"], ["SET", &key, "v2", "KEEPTTL"]),
    ] {
        admin.call(&create).await;
        let seen = lock.inspect().await.unwrap();
        admin.call(&change).await;
        assert_eq!(lock.force_release(&seen).await.unwrap(), Evicted::Changed, "{kind}");
        assert!(exists(&mut admin, &key).await, "{kind}: the changed value is kept");
        let seen = lock.inspect().await.unwrap();
        assert_eq!(lock.force_release(&seen).await.unwrap(), Evicted::Freed, "{kind}");
        assert!(!exists(&mut admin, &key).await, "{kind}");
    }
}

/// A lock sees a semaphore's record as a foreign value, but deleting it would end many holds.
#[tokio::test]
async fn force_release_rejects_a_record_of_another_kind() {
    let server = Server::start().await;
    let client = client(&server).await;
    let permits = client.semaphore("a", 5).unwrap();
    let permit = permits.no_wait().acquire().await.unwrap();
    let lock = client.lock("a").unwrap();
    let error = lock.force_release(&lock.inspect().await.unwrap()).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::WrongKind, "{error}");
    assert_eq!(permits.inspect().await.unwrap().used(), 1);
    assert_eq!(permit.release().await.unwrap(), Outcome::Released);
}
