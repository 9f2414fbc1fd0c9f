//! Fixed and renewed leases, extensions and `max_hold`.

use std::time::Duration;

use leasehold::{ErrorKind, Guard, HoldState, LostReason, Outcome};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::memory::keep_real_time;
use leasehold_tests::{acquire_free, client, ms, redis_only};
use tokio::time::Instant;

use crate::lock::support::{TIMEOUT, assert_busy};
use crate::support::{exists, key, loss_reason, pttl};

/// Asserts that renewals keep the hold for `span`.
async fn assert_held_for(guard: &Guard, span: Duration) {
    tokio::select! {
        reason = guard.lost() => panic!("lost: {reason}"),
        () = tokio::time::sleep(span) => assert!(guard.is_held()),
    }
}

#[tokio::test]
async fn key_expiry_matches_the_lease() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    let lock = client.lock("a").unwrap().renewed(ms(1_000)).unwrap();
    let hour = acquire_free(&lock.clone().fixed(Duration::from_secs(3_600)).unwrap()).await;
    assert!((3_590_000..=3_600_000).contains(&pttl(&mut admin, &key).await));
    assert_eq!(hour.release().await.unwrap(), Outcome::Released);
    assert_eq!(pttl(&mut admin, &key).await, -2);
    let guard = lock.acquire().await.unwrap();
    assert!((1..=1_000).contains(&pttl(&mut admin, &key).await), "the renewed lease applies");
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn earlier_lease_does_not_affect_the_next_hold() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    let lock = client.lock("a").unwrap().renewed(ms(3_000)).unwrap();
    let short = acquire_free(&lock.clone().fixed(ms(1_200)).unwrap()).await;
    assert!(pttl(&mut admin, &key).await <= 1_200);
    assert_eq!(loss_reason(&short).await, LostReason::Expired);
    let guard = lock.acquire().await.unwrap();
    assert!(pttl(&mut admin, &key).await > 1_200, "the handle's own lease applies");
    assert_held_for(&guard, ms(4_500)).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    // Now a fixed hold after a renewed one.
    let fixed = acquire_free(&lock.fixed(ms(1_200)).unwrap()).await;
    assert_eq!(loss_reason(&fixed).await, LostReason::Expired, "the fixed hold is not renewed");
}

#[tokio::test]
async fn fixed_hold_has_a_token_and_expires() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    let guard = acquire_free(&client.lock("a").unwrap().fixed(ms(1_000)).unwrap()).await;
    assert!(guard.token().sequence() > 0);
    assert!((1..=1_000).contains(&pttl(&mut admin, &key).await));
    eventually("the key expires with the lease", TIMEOUT, async || !exists(&mut admin, &key).await).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Expired));
}

#[tokio::test]
async fn fixed_hold_is_never_renewed() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    // First with only the background checks, then with `confirm` calls, which postpone those checks.
    for confirms in [false, true] {
        let guard = acquire_free(&client.lock("a").unwrap().fixed(ms(1_500)).unwrap()).await;
        let mut last = i64::MAX;
        while guard.is_held() {
            let now = pttl(&mut admin, &key).await;
            assert!(now <= last, "the TTL rose from {last} to {now}");
            last = now;
            if confirms {
                let _ = guard.confirm().await;
            }
            tokio::time::sleep(ms(20)).await;
        }
        assert_eq!(guard.state(), HoldState::Lost(LostReason::Expired));
        eventually("the key expires", TIMEOUT, async || !exists(&mut admin, &key).await).await;
    }
}

#[tokio::test]
async fn renewed_hold_outlives_many_leases_with_a_bounded_ttl() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    let guard = acquire_free(&client.lock("a").unwrap().renewed(ms(1_000)).unwrap()).await;
    let (mut rises, mut last) = (0, i64::MAX);
    eventually("five renewals", TIMEOUT, async || {
        let now = pttl(&mut admin, &key).await;
        assert!((1..=1_000).contains(&now), "the TTL is missing or exceeds the lease: {now}");
        rises += u32::from(now > last);
        last = now;
        rises >= 5
    })
    .await;
    assert!(guard.is_held() && guard.remaining() > Duration::ZERO);
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_eq!(pttl(&mut admin, &key).await, -2);
}

#[tokio::test]
async fn repeated_extensions_do_not_accumulate() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    for lock in [
        client.lock("a").unwrap().fixed(ms(2_000)).unwrap(),
        client.lock("a").unwrap().renewed(ms(2_000)).unwrap(),
    ] {
        let guard = acquire_free(&lock).await;
        for _ in 0..100 {
            let remaining = guard.extend_to(Duration::from_secs(10)).await.unwrap();
            assert!(remaining <= Duration::from_secs(10));
        }
        assert!((5_000..=10_000).contains(&pttl(&mut admin, &key).await));
        assert!(guard.remaining() > Duration::from_secs(4));
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn extension_counts_from_now_and_never_shortens() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    let guard = acquire_free(&client.lock("a").unwrap().fixed(Duration::from_secs(60)).unwrap()).await;
    let remaining = guard.extend_to(Duration::from_secs(5)).await.unwrap();
    assert!(remaining > Duration::from_secs(30), "the result is the actual remaining lease");
    assert!(pttl(&mut admin, &key).await > 40_000);
    guard.extend_to(Duration::from_secs(120)).await.unwrap();
    assert!((100_000..=120_000).contains(&pttl(&mut admin, &key).await));
    for bad in [Duration::ZERO, ms(199), Duration::from_secs(24 * 3_600 + 1), Duration::MAX] {
        assert_eq!(guard.extend_to(bad).await.unwrap_err().kind(), ErrorKind::Invalid, "{bad:?}");
    }
    assert!((100_000..=120_000).contains(&pttl(&mut admin, &key).await));
    assert!(guard.is_held());
}

#[tokio::test]
async fn extended_fixed_hold_expires_at_the_new_deadline() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().fixed(ms(1_000)).unwrap();
    let start = Instant::now();
    let guard = acquire_free(&lock).await;
    guard.extend_to(ms(2_500)).await.unwrap();
    assert_eq!(loss_reason(&guard).await, LostReason::Expired);
    assert!(start.elapsed() > ms(1_500), "the hold outlived its original lease");
    let error = guard.extend_to(ms(2_500)).await.unwrap_err();
    assert_eq!((error.kind(), error.lost_reason()), (ErrorKind::Lost, Some(LostReason::Expired)));
    drop(guard);
    drop(lock.acquire().await.unwrap());
}

#[tokio::test]
async fn extended_renewed_hold_is_still_renewed() {
    let server = Server::start().await;
    let client = client(&server).await;
    let guard = acquire_free(&client.lock("a").unwrap().renewed(ms(1_500)).unwrap()).await;
    guard.extend_to(ms(3_000)).await.unwrap();
    assert_held_for(&guard, ms(5_000)).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn max_hold_ends_a_hung_hold_and_admits_the_next() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let lock = one.lock("a").unwrap().renewed(ms(1_000)).unwrap().max_hold(ms(2_200)).unwrap();
    let start = Instant::now();
    let hung = acquire_free(&lock).await;
    assert_busy(&two.lock("a").unwrap()).await;
    let next = two.lock("a").unwrap().acquire().await.unwrap();
    assert!(start.elapsed() > ms(2_000), "the hold was renewed until its limit");
    assert_eq!(loss_reason(&hung).await, LostReason::MaxHold);
    assert_eq!(hung.release().await.unwrap(), Outcome::Lost(LostReason::MaxHold));
    assert!(next.confirm().await.is_ok());
    drop(next);
    let key = key(&server, "a");
    eventually("the key is deleted", TIMEOUT, async || !exists(&mut admin, &key).await).await;
}

#[tokio::test]
async fn max_hold_releases_without_waiting_for_the_lease() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    // The lease is 30 s, so only a release by the library can free the lock this soon.
    for lock in [client.lock("a").unwrap(), client.lock("a").unwrap().fixed(Duration::from_secs(30)).unwrap()]
    {
        let guard = acquire_free(&lock.max_hold(ms(400)).unwrap()).await;
        assert_eq!(loss_reason(&guard).await, LostReason::MaxHold);
        eventually("the lock is released", TIMEOUT, async || !exists(&mut admin, &key).await).await;
    }
}

#[tokio::test]
async fn max_hold_is_not_moved_by_extension_or_reentry() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().max_hold(ms(800)).unwrap();
    let guard = acquire_free(&lock).await;
    assert!(guard.extend_to(Duration::from_secs(60)).await.unwrap() <= ms(800));
    assert!(guard.remaining() <= ms(800), "the remaining time is capped by the limit");
    let (inner, another) = (guard.reenter(), guard.reenter());
    drop(guard);
    assert_eq!(tokio::time::timeout(TIMEOUT, inner.lost()).await.unwrap(), LostReason::MaxHold);
    assert_eq!(another.release().await.unwrap(), Outcome::Lost(LostReason::MaxHold), "every guard is lost");
    assert_eq!(inner.remaining(), Duration::ZERO);
}

#[tokio::test]
async fn max_hold_is_detected_while_the_runtime_is_blocked() {
    // A paused clock does not advance while the thread is blocked.
    keep_real_time();
    let server = Server::start().await;
    let client = client(&server).await;
    let guard = acquire_free(&client.lock("a").unwrap().max_hold(ms(200)).unwrap()).await;
    std::thread::sleep(ms(250));
    assert_eq!(guard.state(), HoldState::Lost(LostReason::MaxHold));
    assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::MaxHold));
}

#[tokio::test]
async fn remaining_never_exceeds_the_server_ttl() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let key = key(&server, "a");
    let guard = acquire_free(&client.lock("a").unwrap().renewed(ms(2_000)).unwrap()).await;
    for _ in 0..400 {
        let start = Instant::now();
        let local = guard.remaining();
        let on_server = Duration::from_millis(pttl(&mut admin, &key).await.try_into().unwrap());
        assert!(local <= on_server + start.elapsed(), "{local:?} of {on_server:?}");
        tokio::time::sleep(ms(5)).await;
    }
    assert!(guard.is_held());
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
