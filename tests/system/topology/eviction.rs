//! A real server with the policy `volatile-lru`, whose memory is full.

use std::time::Duration;

use leasehold::{ErrorKind, Outcome};
use leasehold_testkit::{Admin, Server, eventually};
use leasehold_tests::{acquire_free, client};

const TIMEOUT: Duration = Duration::from_secs(20);

/// Longer than the time between a client's checks for evictions.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

async fn start() -> Server {
    Server::builder().arg("maxmemory", "8mb").arg("maxmemory-policy", "volatile-lru").start().await
}

async fn evicted_keys(admin: &mut Admin) -> u64 {
    let info = admin.call(&["INFO", "stats"]).await.text();
    info.lines().find_map(|line| line.strip_prefix("evicted_keys:")).unwrap().trim().parse().unwrap()
}

/// Writes values of `size` bytes with these options of `SET`, until the server has evicted this many keys.
async fn fill(admin: &mut Admin, size: usize, options: &[&str], evictions: u64) {
    let value = "x".repeat(size);
    for number in 0_u32.. {
        admin.call(&[&["SET", &format!("data:{number}"), &value], options].concat()).await;
        if number % 100 == 0 && evicted_keys(admin).await >= evictions {
            return;
        }
    }
}

#[tokio::test]
async fn fault_f12_acquisitions_fail_once_only_locks_can_be_evicted() {
    let server = start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let guard = acquire_free(&lock).await;
    fill(&mut admin, 1_000, &[], 1).await;
    // This leaves room for locks, so the server itself would accept them.
    for number in 0..2_000 {
        admin.call(&["DEL", &format!("data:{number}")]).await;
    }
    drop(guard);
    eventually("acquisitions are refused", TIMEOUT, async || {
        lock.acquire().await.is_err_and(|error| {
            error.kind() == ErrorKind::ServerFull && error.to_string().contains("volatile-lru")
        })
    })
    .await;

    admin.call(&["CONFIG", "SET", "maxmemory-policy", "noeviction"]).await;
    eventually("acquisitions resume", TIMEOUT, async || lock.acquire().await.is_ok()).await;
}

#[tokio::test]
async fn ordinary_full_cache_keeps_working() {
    let server = start().await;
    let mut admin = server.admin().await;
    let lock = client(&server).await.lock("a").unwrap();
    fill(&mut admin, 1_000, &["EX", "3600"], 500).await;
    tokio::time::sleep(CHECK_INTERVAL).await;
    assert_eq!(acquire_free(&lock).await.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn full_cache_with_few_large_entries_and_many_persistent_keys_keeps_working() {
    let server = start().await;
    let mut admin = server.admin().await;
    admin.call(&["EVAL", "for n = 1, 2000 do redis.call('SET', 'setting:' .. n, '') end", "0"]).await;
    let lock = client(&server).await.lock("a").unwrap();
    assert_eq!(acquire_free(&lock).await.release().await.unwrap(), Outcome::Released);
    fill(&mut admin, 16_000, &["EX", "3600"], 100).await;
    let entries = admin.call(&["KEYS", "data:*"]).await.array().len();
    assert!((100..1_000).contains(&entries), "the cache has {entries} entries");
    tokio::time::sleep(CHECK_INTERVAL).await;
    assert_eq!(acquire_free(&lock).await.release().await.unwrap(), Outcome::Released);
}
