//! Permits expire with their lease.

use leasehold::Outcome;
use leasehold_testkit::Server;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{Limited, client, redis_only};

use crate::support::idle_client;

/// Expired holds are removed in batches, without any release.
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
    assert_eq!(pool.available().await.unwrap(), 19_999);
    let all = pool.no_wait().acquire_many(19_999).await.unwrap();
    assert!(pool.no_wait().acquire().await.is_busy());
    assert_eq!(pool.inspect().await.unwrap().holds().len(), 2);
    assert_eq!(admin.call(&["HLEN", pool.name()]).await.int(), 7, "two holds and five other fields");
    for guard in [kept, all] {
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    assert_eq!(admin.call(&["EXISTS", pool.name()]).await.int(), 0);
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
