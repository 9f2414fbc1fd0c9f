//! Permits expire with their lease.

use std::time::Duration;

use leasehold::{ErrorKind, Outcome};
use leasehold_testkit::Server;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::{Kind, PERMITS};
use leasehold_tests::{Limited, client, ms, redis_only};

use crate::support::{TIMEOUT, crashed_holder, idle_client};

#[tokio::test]
async fn permit_lease_can_be_extended() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 1).unwrap().fixed(ms(3_000)).unwrap();
    let guard = pool.no_wait().acquire().await.unwrap();
    assert!(guard.remaining() <= ms(3_000));
    match guard.extend_to(ms(8_000)).await {
        Ok(left) => {
            assert!(left > ms(3_000) && left <= ms(8_000), "{left:?}");
            let start = tokio::time::Instant::now();
            let next = pool.max_wait(TIMEOUT).acquire().await.unwrap();
            assert!(
                start.elapsed() > ms(4_000),
                "acquired before the extended lease expired: {:?}",
                start.elapsed()
            );
            drop(next);
        }
        // The machine stalled for longer than the lease.
        Err(error) => assert_eq!(error.kind(), ErrorKind::Lost),
    }
    assert_eq!(
        guard.extend_to(ms(8_000)).await.unwrap_err().kind(),
        ErrorKind::Lost,
        "the lease has expired"
    );
}

#[tokio::test]
async fn permits_of_a_crashed_client_expire() {
    let server = Server::start().await;
    let client = client(&server).await;
    let pool = client.semaphore("a", PERMITS).unwrap();
    let kept = pool.no_wait().acquire_many(PERMITS - 1).await.unwrap();
    let _crashed = crashed_holder(&server, Kind::Permit, Duration::from_secs(3)).await;
    let next = tokio::time::timeout(TIMEOUT, pool.acquire()).await.expect("the permit expires").unwrap();
    assert!(kept.is_held() && next.is_held());
    assert_eq!(pool.available().await.unwrap(), 0);
}

/// Expired holds are removed in batches, without any release.
#[tokio::test]
async fn twenty_thousand_expired_permits_are_reclaimed() {
    const ALL: u32 = 20_000;
    redis_only!("reads or writes raw keys");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", ALL).unwrap();
    let one = pool.no_wait().acquire().await.unwrap();
    // Fill the semaphore with copies of this hold whose deadline has passed.
    let copy = "
        local value = redis.call('HGET', KEYS[1], ARGV[1])
        local expired = string.gsub(value, ' e%d+ ', ' e1 ')
        local client = string.match(ARGV[1], '^[^:]+')
        for i = 2, tonumber(ARGV[2]) do
          redis.call('HSET', KEYS[1], client .. ':' .. (1000000 + i), expired)
        end
        redis.call('HSET', KEYS[1], 'used', 'u' .. ARGV[2], 'first', 'e1')
        return redis.call('HLEN', KEYS[1])";
    let (key, owner, all) = (inspector.key("pool"), one.owner_id(), ALL.to_string());
    let fields = inspector.admin.call(&["EVAL", copy, "1", &key, &owner, &all]).await.int();
    assert!(fields > ALL.into(), "{fields}");
    assert_eq!(pool.available().await.unwrap(), u64::from(ALL) - 1);
    let rest = pool.no_wait().acquire_many(ALL - 1).await.unwrap();
    assert!(inspector.admin.call(&["HLEN", &key]).await.int() < 10);
    assert!(one.confirm().await.is_ok());
    let _ = (one.release().await.unwrap(), rest.release().await.unwrap());
    inspector.wait_until_clean(TIMEOUT).await;
}

#[tokio::test]
async fn twenty_thousand_abandoned_permits_are_reclaimed() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = idle_client(&server).await;
    let pool = client.semaphore("pool", 20_000).unwrap();
    let kept = pool.no_wait().acquire().await.unwrap();
    // Write the holds of crashed clients. Every tenth is a grant that was never claimed.
    for dead in 0..200 {
        let mut args = vec!["HSET".to_owned(), pool.name().to_owned()];
        for n in 1..=100 {
            args.push(format!("00000000-0000-4000-8000-{dead:012}:{n}"));
            args.push(format!("{}1 e1 t1 s1 l30000 p1@host/", if n % 10 == 0 { 'g' } else { 'h' }));
        }
        assert!(admin.call(&args).await.int() > 0);
    }
    admin.call(&["HSET", pool.name(), "used", "u20001", "first", "e1"]).await;
    let all = pool.no_wait().acquire_many(19_999).await.unwrap();
    assert!(pool.no_wait().acquire().await.is_busy());
    assert_eq!(pool.inspect().await.unwrap().holds().len(), 2);
    assert_eq!(admin.call(&["HLEN", pool.name()]).await.int(), 7, "two holds and five other fields");
    for guard in [kept, all] {
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

/// Only the server's clock decides when a permit expires, so no request carries a timestamp.
#[tokio::test]
async fn permit_requests_carry_no_client_timestamp() {
    redis_only!("configures the server");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    let pool = client.semaphore("pool", 2).unwrap();
    let guard = pool.no_wait().acquire().await.unwrap();
    inspector.admin.call(&["CONFIG", "SET", "slowlog-log-slower-than", "0"]).await;
    let second = pool.no_wait().acquire().await.unwrap();
    guard.confirm().await.unwrap();
    let _ = (second.release().await.unwrap(), guard.release().await.unwrap());
    inspector.admin.call(&["CONFIG", "SET", "slowlog-log-slower-than", "-1"]).await;
    let now = inspector.admin.call(&["TIME"]).await.texts()[0].clone();
    let mut args = Vec::new();
    for entry in inspector.admin.call(&["SLOWLOG", "GET", "100"]).await.array() {
        let entry = entry.array()[3].texts();
        // The slow log also lists the commands that scripts call.
        if entry[0].eq_ignore_ascii_case("evalsha") {
            args.extend(entry);
        }
    }
    assert!(args.len() > 40, "{args:?}");
    // A timestamp in any unit starts with the same digits as the server's time.
    let numbers = args.iter().filter(|arg| arg.bytes().all(|byte| byte.is_ascii_digit()));
    let timestamps: Vec<_> = numbers.filter(|arg| arg.starts_with(&now[..5])).collect();
    assert_eq!(timestamps, Vec::<&String>::new());
}
