//! Large values at the counter, queue, waiters and permits keys.

use leasehold::{Client, ErrorKind, Outcome};
use leasehold_fencing::Reissue;
use leasehold_testkit::stats;
use leasehold_tests::{Limited, acquire_free, ms, redis_only, retry_if_late, time_out_in_queue};

use crate::lock::large_values::support::{Monitor, Value, setup, setup_with_old_acl};
use crate::lock::support::TIMEOUT;
use crate::support::{pttl, side_key, until_queued};

#[tokio::test]
async fn a_large_string_at_the_counter_is_neither_read_nor_changed() {
    redis_only!("configures the server");
    for (server, mut admin, client) in [setup().await, setup_with_old_acl().await] {
        let fence = side_key(&server, "a", "fence");
        Value::String.write(&mut admin, &fence).await;
        let monitor = Monitor::start(&server).await;
        let error = client.lock("a").unwrap().no_wait().acquire().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::WrongKind, "{error}");
        try_counter_users(&client).await;
        let left = pttl(&mut admin, &fence).await;
        monitor.assert_bounded(&mut admin, &fence, Value::String).await;
        assert_eq!(left, -1, "the value was given an expiry");
    }
}

async fn try_counter_users(client: &Client) {
    client.semaphore("a", 2).unwrap().no_wait().acquire().await.unwrap_err();
    client.all(["a", "b"]).unwrap().no_wait().acquire().await.unwrap_err();
    // Enough concurrent calls to be sent as a batch. With `no_wait`, they would share one request.
    let mut tries = tokio::task::JoinSet::new();
    for _ in 0..32 {
        let lock = client.lock("a").unwrap();
        tries.spawn(async move { lock.acquire().await.unwrap_err() });
    }
    tries.join_all().await;
}

#[tokio::test]
async fn raise_and_hand_over_do_not_read_a_large_string_at_the_counter() {
    redis_only!("reads or writes raw keys");
    let (server, mut admin, client) = setup().await;
    let lock = client.lock("a").unwrap();
    let fence = side_key(&server, "a", "fence");
    let guard = acquire_free(&lock).await;
    let waiter = tokio::spawn({
        let lock = lock.clone();
        async move { lock.acquire().await }
    });
    until_queued(&lock, 1).await;
    Value::String.write(&mut admin, &fence).await;
    let monitor = Monitor::start(&server).await;
    let token = guard.token();
    assert_eq!(guard.reissue(&token, token.mark()).await.unwrap_err().kind(), ErrorKind::WrongKind);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    waiter.abort();
    monitor.assert_bounded(&mut admin, &fence, Value::String).await;
}

#[tokio::test]
async fn a_large_hash_at_the_waiters_key_is_not_read() {
    redis_only!("reads or writes raw keys");
    let (server, mut admin, client) = setup().await;
    let fields = ["g", "prev", "z", "party", "body"].map(Value::Field);
    // The guards are kept to the end, because a release overwrites some of these fields.
    let mut guards = Vec::new();
    for (n, value) in fields.into_iter().chain([Value::ManyFields]).enumerate() {
        for kind in ["lock", "semaphore", "barrier"] {
            let name = format!("{kind}-{n}");
            let waiters = side_key(&server, &name, "waiters");
            value.write(&mut admin, &waiters).await;
            // Enough fields to trigger a sweep.
            for field in 0..100 {
                admin.call(&["HSET", &waiters, &format!("extra-{field}"), "1"]).await;
            }
            let monitor = Monitor::start(&server).await;
            match kind {
                "lock" => {
                    let lock = client.lock(&name).unwrap();
                    guards.push(acquire_free(&lock).await);
                    time_out_in_queue(&lock).await;
                }
                "semaphore" => {
                    let permits = client.semaphore(&name, 1).unwrap();
                    guards.push(permits.acquire().await.unwrap());
                    assert!(retry_if_late(async || permits.max_wait(ms(50)).acquire().await).await.is_busy());
                }
                _ => tokio::time::timeout(TIMEOUT, client.barrier(&name, 1).unwrap().wait())
                    .await
                    .unwrap()
                    .unwrap(),
            }
            monitor.assert_bounded(&mut admin, &waiters, value).await;
        }
    }
}

/// The check for foreign hashes must not stop the cleanup after a long queue has drained.
#[tokio::test]
async fn a_waiters_hash_that_grew_with_its_queue_is_still_swept() {
    redis_only!("configures the server");
    for (server, mut admin, client) in [setup().await, setup_with_old_acl().await] {
        let lock = client.lock("a").unwrap();
        let queue = side_key(&server, "a", "queue");
        let waiters = side_key(&server, "a", "waiters");
        let _guard = acquire_free(&lock).await;
        let fill = "for i = 1, 10000 do
            redis.call('ZADD', KEYS[1], i, i .. ':1')
            redis.call('HSET', KEYS[2], 'c:' .. i, '1 c channel')
        end";
        assert_eq!(admin.call(&["EVAL", fill, "2", &queue, &waiters]).await.error(), None);
        time_out_in_queue(&lock).await;
        admin.call(&["DEL", &queue]).await;
        time_out_in_queue(&lock).await;
        assert!(admin.call(&["HLEN", &waiters]).await.int() < 10);
    }
}

#[tokio::test]
async fn a_barrier_walks_a_bounded_part_of_a_large_sorted_set_at_the_queue_key() {
    redis_only!("reads or writes raw keys");
    let (server, mut admin, client) = setup().await;
    let queue = side_key(&server, "a", "queue");
    let fill = "for i = 1, 20000 do redis.call('ZADD', KEYS[1], i, 'member-' .. i) end";
    assert_eq!(admin.call(&["EVAL", fill, "1", &queue]).await.error(), None);
    let monitor = Monitor::start(&server).await;
    tokio::time::timeout(TIMEOUT * 4, client.barrier("a", 1).unwrap().wait()).await.unwrap().unwrap();
    let commands = monitor.commands(&mut admin, &queue).await;
    let ranges = commands.iter().filter(|command| command[0] == "ZRANGE");
    let furthest = ranges.map(|command| command[3].parse::<i64>().unwrap()).max().unwrap();
    assert!(furthest < 5_000, "one script walked to member {furthest}");
}

#[tokio::test]
async fn a_large_value_at_the_permits_key_is_not_read_and_is_unlinked_by_resize() {
    redis_only!("reads or writes raw keys");
    let (server, mut admin, client) = setup().await;
    let semaphore = client.semaphore("a", 2).unwrap();
    let permits = side_key(&server, "a", "permits");
    for value in [Value::String, Value::ManyFields] {
        value.write(&mut admin, &permits).await;
        let monitor = Monitor::start(&server).await;
        let permit = semaphore.acquire().await.unwrap();
        assert_eq!(semaphore.inspect().await.unwrap().size(), None);
        assert_eq!(permit.release().await.unwrap(), Outcome::Released);
        monitor.assert_bounded(&mut admin, &permits, value).await;

        let before = stats(&mut admin).await;
        semaphore.resize(3).await.unwrap();
        // A string is one allocation, which SET frees as fast as UNLINK does.
        let unlinked = (stats(&mut admin).await - before).of("unlink") == 1;
        assert!(unlinked || matches!(value, Value::String), "{value:?}");
        assert_eq!(semaphore.inspect().await.unwrap().size(), Some(3));
    }
}
