//! Of semaphores, with and without leases.

use std::time::Duration;

use leasehold::{ErrorKind, Outcome, SeenHold};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::client;
use leasehold_tests::inspector::Inspector;

use crate::kinds::{SOON, taken};

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Total = free + taken, whatever happens.
#[tokio::test]
async fn conf_5_6_available_acquired_and_all_permits() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 7).unwrap();
    assert_eq!(pool.available().await.unwrap(), 7, "nobody has used it yet");
    let mut guards = Vec::new();
    for count in [1, 2, 3] {
        guards.push(taken(pool.try_acquire_many(count).await.unwrap()));
        let seen = pool.inspect().await.unwrap();
        assert_eq!(seen.used() + pool.available().await.unwrap(), 7);
        assert_eq!(seen.holds().iter().map(SeenHold::permits).sum::<u64>(), seen.used());
    }
    assert!(pool.try_acquire_many(2).await.unwrap().is_busy(), "one is left");
    for guard in guards {
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    assert_eq!(pool.available().await.unwrap(), 7);
    assert_eq!(client.semaphore("pool", 0).unwrap_err().kind(), ErrorKind::Invalid);
}

/// What is released is what was taken: whoever has nothing gives nothing back, and nothing is given back twice.
#[tokio::test]
async fn case_s2_case_s6_conf_5_6_release_without_permits_adds_none() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let (pool, other) = (one.semaphore("pool", 5).unwrap(), two.semaphore("pool", 5).unwrap());
    let kept = taken(other.try_acquire().await.unwrap());
    let three = taken(pool.clone().fixed(ms(3_000)).unwrap().try_acquire_many(3).await.unwrap());
    eventually("their lease ends", SOON, async || other.available().await.unwrap() == 4).await;
    assert!(matches!(three.release().await.unwrap(), Outcome::Lost(_)));
    assert_eq!(other.available().await.unwrap(), 4);

    let three = taken(pool.try_acquire_many(3).await.unwrap());
    let seen = other.inspect().await.unwrap();
    let seen = seen.holds().iter().find(|hold| hold.permits() == 3).unwrap();
    assert_eq!(other.force_release(seen).await.unwrap(), leasehold::Evicted::Freed);
    assert!(matches!(three.release().await.unwrap(), Outcome::Lost(_)), "all of them or none");
    assert_eq!(other.available().await.unwrap(), 4);
    assert_eq!(kept.release().await.unwrap(), Outcome::Released);
}

/// The size that was set is everyone's, and stays when nobody uses it.
#[tokio::test]
async fn case_s8_conf_5_6_set_permits_is_not_overwritten() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let (pool, other) = (one.semaphore("pool", 1).unwrap(), two.semaphore("pool", 5).unwrap());
    pool.resize(1).await.unwrap();
    for _ in 0..2 {
        let guard = taken(pool.try_acquire().await.unwrap());
        assert!(other.try_acquire().await.unwrap().is_busy(), "whatever its handle says");
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    other.unset_size().await.unwrap();
    drop(taken(other.try_acquire_many(5).await.unwrap()));
}

/// Below what is in use: there is no permit then, and never less than none.
#[tokio::test]
async fn case_s11_conf_5_6_reduce_and_add_permits() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 7).unwrap();
    let guard = taken(pool.try_acquire_many(5).await.unwrap());
    for (size, left) in [(2, 0), (5, 0), (6, 1), (0, 0), (9, 4)] {
        pool.resize(size).await.unwrap();
        assert_eq!(pool.available().await.unwrap(), left);
        let one = pool.try_acquire().await.unwrap().acquired();
        assert_eq!(one.is_none(), left == 0);
        if let Some(one) = one {
            assert_eq!(one.release().await.unwrap(), Outcome::Released);
        }
    }
    pool.resize(2).await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_eq!(pool.available().await.unwrap(), 2);
}

#[tokio::test]
async fn case_s9_conf_6_update_lease_time_and_get_lease_time() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 1).unwrap().fixed(ms(3_000)).unwrap();
    let guard = taken(pool.try_acquire().await.unwrap());
    assert!(guard.remaining() <= ms(3_000));
    match guard.extend_to(ms(8_000)).await {
        Ok(left) => {
            assert!(left > ms(3_000) && left <= ms(8_000), "{left:?}");
            let began = std::time::Instant::now();
            let next = taken(pool.acquire_within(SOON).await.unwrap());
            assert!(began.elapsed() > ms(4_000), "not before the new end: {:?}", began.elapsed());
            drop(next);
        }
        // Where the machine slept for so long.
        Err(error) => assert_eq!(error.kind(), ErrorKind::Lost),
    }
    assert_eq!(guard.extend_to(ms(8_000)).await.unwrap_err().kind(), ErrorKind::Lost, "it is over");
}

/// Their records are taken out in parts; nobody's release is needed.
#[tokio::test]
async fn case_s10_twenty_thousand_expired_permits_are_in_nobodys_way() {
    const ALL: u32 = 20_000;
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", ALL).unwrap();
    let one = taken(pool.try_acquire().await.unwrap());
    // As many as it, with an end that is over.
    let copy = "
        local value = redis.call('HGET', KEYS[1], ARGV[1])
        local over = string.gsub(value, ' e%d+ ', ' e1 ')
        local client = string.match(ARGV[1], '^[^:]+')
        for i = 2, tonumber(ARGV[2]) do
          redis.call('HSET', KEYS[1], client .. ':' .. (1000000 + i), over)
        end
        redis.call('HSET', KEYS[1], 'used', 'u' .. ARGV[2], 'first', 'e1')
        return redis.call('HLEN', KEYS[1])";
    let (key, owner, all) = (inspector.key("pool"), one.owner_id(), ALL.to_string());
    let fields = inspector.admin.call(&["EVAL", copy, "1", &key, &owner, &all]).await.int();
    assert!(fields > ALL.into(), "{fields}");
    assert_eq!(pool.available().await.unwrap(), u64::from(ALL) - 1);
    let rest = taken(pool.try_acquire_many(ALL - 1).await.unwrap());
    assert!(inspector.admin.call(&["HLEN", &key]).await.int() < 10);
    assert!(one.confirm().await.is_ok());
    let _ = (one.release().await.unwrap(), rest.release().await.unwrap());
    inspector.nothing_left(SOON).await;
}

/// Only the server's clock says when a permit is over: no request carries another.
#[tokio::test]
async fn case_s13_no_clients_clock_decides() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 2).unwrap();
    let guard = taken(pool.try_acquire().await.unwrap());
    inspector.admin.call(&["CONFIG", "SET", "slowlog-log-slower-than", "0"]).await;
    let second = taken(pool.try_acquire().await.unwrap());
    guard.confirm().await.unwrap();
    let _ = (second.release().await.unwrap(), guard.release().await.unwrap());
    inspector.admin.call(&["CONFIG", "SET", "slowlog-log-slower-than", "-1"]).await;
    let now = inspector.admin.call(&["TIME"]).await.texts()[0].clone();
    let mut words = Vec::new();
    for entry in inspector.admin.call(&["SLOWLOG", "GET", "100"]).await.array() {
        let entry = entry.array()[3].texts();
        // Scripts' own commands are in there too.
        if entry[0].eq_ignore_ascii_case("evalsha") {
            words.extend(entry);
        }
    }
    assert!(words.len() > 40, "{words:?}");
    // A time of day begins like the server's, in whatever unit.
    let numbers = words.iter().filter(|word| word.bytes().all(|byte| byte.is_ascii_digit()));
    let dates: Vec<_> = numbers.filter(|word| word.starts_with(&now[..5])).collect();
    assert_eq!(dates, Vec::<&String>::new());
}

#[tokio::test]
async fn conf_5_try_acquire_with_and_without_enough() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", u32::MAX).unwrap();
    let most = taken(pool.try_acquire_many(u32::MAX - 1).await.unwrap());
    assert!(pool.acquire_many_within(2, ms(2_000)).await.unwrap().is_busy());
    eventually("it has left the queue", SOON, async || pool.inspect().await.unwrap().waiters() == 0).await;
    let last = taken(pool.try_acquire().await.unwrap());
    assert_eq!(pool.available().await.unwrap(), 0);
    let _ = (most.release().await.unwrap(), last.release().await.unwrap());
    assert_eq!(pool.available().await.unwrap(), u64::from(u32::MAX));
}
