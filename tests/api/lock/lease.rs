//! The expiry that a lease sets on the server.

use std::time::Duration;

use leasehold::Outcome;
use leasehold_testkit::Server;
use leasehold_tests::{acquire_free, client, ms, redis_only};

use crate::support::{key, pttl};

#[tokio::test]
async fn key_expiry_matches_the_lease() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    let lock = client.lock("a").unwrap().renewed(ms(10_000)).unwrap();
    let hour = acquire_free(&lock.clone().fixed(Duration::from_secs(3_600)).unwrap()).await;
    assert!((3_590_000..=3_600_000).contains(&pttl(&mut admin, &key).await));
    assert_eq!(hour.release().await.unwrap(), Outcome::Released);
    assert_eq!(pttl(&mut admin, &key).await, -2);
    let guard = lock.acquire().await.unwrap();
    assert!((1..=10_000).contains(&pttl(&mut admin, &key).await), "the renewed lease applies");
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

/// The lease is not rounded to whole seconds, as measured by the server's clock.
#[tokio::test]
async fn lease_has_millisecond_precision() {
    const EXPIRY_AND_METADATA: &str =
        "return {redis.call('PEXPIRETIME', KEYS[1]), redis.call('HGET', KEYS[1], 'f')}";
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    if server.lacks("PEXPIRETIME", (7, 0)) {
        return;
    }
    let mut admin = server.admin().await;
    let client = client(&server).await;
    for lease in [250, 1_500] {
        let lock = client.lock("a").unwrap().fixed(ms(lease)).unwrap();
        let (expiry, metadata) = loop {
            let guard = lock.acquire().await.unwrap();
            let seen = admin.call(&["EVAL", EXPIRY_AND_METADATA, "1", lock.name()]).await.array();
            drop(guard);
            // On a busy machine the hold may already be gone. Try again in that case.
            if let Some(metadata) = seen[1].maybe_text() {
                break (seen[0].int(), metadata);
            }
        };
        let since = metadata.split(' ').find_map(|field| field.strip_prefix('s')).unwrap();
        let granted = expiry - since.parse::<i64>().unwrap() / 1_000;
        let lease = i64::try_from(lease).unwrap();
        // Redis 7.0 counts the expiry from slightly after the time that it reports.
        assert!((lease..lease + 200).contains(&granted), "{granted} ms for {lease} ms");
    }
}
