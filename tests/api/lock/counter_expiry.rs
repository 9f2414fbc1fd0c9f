//! Token counters expire soon after their last token, and tokens still increase.

use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use leasehold::{Guard, Lock, Outcome};
use leasehold_fencing::{Reissue, Token};
use leasehold_testkit::{Admin, Server, keys};
use leasehold_tests::topology::{NOT_STANDALONE, skip_on};
use leasehold_tests::{acquire_free, client, client_builder, own_process, redis_only};

use crate::lock::support::{counter_key, quorum_client};
use crate::support::{exists, pttl, until_queued};

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3_600);
const DAY_MICROS: u64 = 86_400_000_000;

async fn acquire_and_release(lock: &Lock) -> u64 {
    let guard = acquire_free(lock).await;
    let token = guard.token().sequence();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    token
}

/// Reissues the guard's token above `mark`, as if a store had rejected a write after seeing `mark`.
async fn raise(guard: &Guard, mark: u64) -> u64 {
    let token = guard.token();
    let mark = Token::new(token.resource(), mark, [1; 16]).unwrap().mark();
    guard.reissue(&token, mark).await.unwrap().sequence()
}

/// Asserts that the counter expires one minute after the server's clock reaches `token`.
async fn assert_outlives(admin: &mut Admin, counter: &str, token: u64, step: &str) {
    // Redis 6 has no PEXPIRETIME.
    let script =
        "local t = redis.call('TIME') return t[1] * 1000 + t[2] / 1000 + redis.call('PTTL', KEYS[1])";
    let expires = admin.call(&["EVAL", script, "1", counter]).await.int();
    let margin = expires - i64::try_from(token / 1_000).unwrap();
    // A relative expiry counts from the start of its script, a moment before the token is issued.
    assert!((55_000..=61_000).contains(&margin), "{step}: expires {margin} ms after its token");
}

async fn used_memory(admin: &mut Admin) -> i64 {
    let info = admin.call(&["INFO", "memory"]).await.text();
    info.lines().find_map(|line| line.strip_prefix("used_memory:")).unwrap().parse().unwrap()
}

#[tokio::test]
async fn counters_of_a_thousand_new_names_a_second_stay_under_25_mb() {
    const NAMES: i64 = 5_000;
    redis_only!("reads the server's statistics");
    own_process!();
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    acquire_and_release(&client.lock("loads-the-scripts").unwrap()).await;
    let before = used_memory(&mut admin).await;
    // Concurrently, so that no counter expires before the measurement on a busy machine.
    let use_name = async |n| {
        let lock = client.lock(&format!("orders:0b1c7e6e-0000-4000-8000-{n:012}")).unwrap();
        assert_eq!(lock.acquire().await.unwrap().release().await.unwrap(), Outcome::Released);
    };
    stream::iter(0..NAMES).for_each_concurrent(25, use_name).await;
    let bytes_per_name = (used_memory(&mut admin).await - before) / NAMES;
    let mut longest_ms = 0;
    for key in keys(&mut admin).await {
        let left = pttl(&mut admin, &key).await;
        assert_ne!(left, -1, "{key} never expires");
        longest_ms = longest_ms.max(left);
    }
    // One name per millisecond. Expired keys that Redis has not removed yet add up to a third.
    let steady_state = bytes_per_name * longest_ms * 4 / 3;
    assert!(bytes_per_name > 50, "the measurement missed the counters: {bytes_per_name} bytes per name");
    assert!(steady_state < 25_000_000, "{bytes_per_name} bytes per name for {longest_ms} ms");
}

#[tokio::test]
async fn a_counter_ahead_of_the_clock_outlives_its_token_on_every_path() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let counter = counter_key(&server, "a");

    let guard = acquire_free(&lock).await;
    let mut last = raise(&guard, guard.token().sequence() + 2 * DAY_MICROS).await;
    assert_outlives(&mut admin, &counter, last, "raise").await;
    let mut check = async |guard: &Guard, step: &str| {
        assert_eq!(guard.token().sequence(), last + 1, "{step}");
        last += 1;
        assert_outlives(&mut admin, &counter, last, step).await;
    };

    let guard = client.adopt(&guard.hand_off().unwrap()).await.unwrap();
    check(&guard, "adopt").await;

    let waiter = tokio::spawn({
        let lock = lock.clone();
        async move { lock.acquire().await.unwrap() }
    });
    until_queued(&lock, 1).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let guard = waiter.await.unwrap();
    check(&guard, "hand-over").await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);

    let guard = acquire_free(&lock).await;
    check(&guard, "acquire").await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);

    let permit = client.semaphore("a", 2).unwrap().acquire().await.unwrap();
    check(&permit, "semaphore").await;
    let raised = raise(&permit, permit.token().sequence() + DAY_MICROS).await;
    assert_outlives(&mut admin, &counter, raised, "raise of a permit").await;
    assert_eq!(permit.release().await.unwrap(), Outcome::Released);

    let _both = client.all(["a", "b"]).unwrap().acquire().await.unwrap();
    assert_outlives(&mut admin, &counter, raised + 1, "several locks at once").await;
}

#[tokio::test]
async fn batched_acquires_keep_counters_that_are_ahead_of_the_clock() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let ahead = acquire_and_release(&client.lock("now").unwrap()).await + 2 * DAY_MICROS;
    for n in 0..32 {
        admin.call(&["SET", &counter_key(&server, &n.to_string()), &ahead.to_string()]).await;
    }
    let mut tasks = tokio::task::JoinSet::new();
    for n in 0..32 {
        let lock = client.lock(&n.to_string()).unwrap();
        tasks.spawn(async move { acquire_and_release(&lock).await });
    }
    assert_eq!(tasks.join_all().await, [ahead + 1; 32]);
    for n in 0..32 {
        assert_outlives(&mut admin, &counter_key(&server, &n.to_string()), ahead + 1, "batch").await;
    }
}

#[tokio::test]
async fn tokens_rise_while_a_clock_that_was_set_back_catches_up() {
    redis_only!("moves the server's clock");
    let Some((server, clock)) = Server::builder().with_clock().await else { return };
    let lock = client(&server).await.lock("a").unwrap();
    let mut last = acquire_and_release(&lock).await;
    // Each step after the first moves the clock forward by more than the retention.
    for hours in [72, 36, 1] {
        clock.set_behind(&server, HOUR * hours).await;
        let token = acquire_and_release(&lock).await;
        assert!(token > last, "{hours} h behind: {token} after {last}");
        last = token;
    }
}

#[tokio::test]
async fn tokens_rise_after_a_hold_that_outlasts_its_counter() {
    redis_only!("moves the server's clock");
    let Some((server, clock)) = Server::builder().with_clock().await else { return };
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let mut ahead = Duration::ZERO;
    for next in ["raise", "adopt", "acquire"] {
        let lock = client.lock(next).unwrap().fixed(HOUR).unwrap();
        let guard = acquire_free(&lock).await;
        let first = guard.token().sequence();
        ahead += MINUTE * 2;
        clock.set_ahead(&server, ahead).await;
        assert!(!exists(&mut admin, &counter_key(&server, next)).await, "the counter has expired");
        // A step back within the retention.
        ahead -= Duration::from_secs(55);
        clock.set_ahead(&server, ahead).await;
        let second = match next {
            "raise" => raise(&guard, first).await,
            "adopt" => client.adopt(&guard.hand_off().unwrap()).await.unwrap().token().sequence(),
            _ => {
                assert_eq!(guard.release().await.unwrap(), Outcome::Released);
                acquire_and_release(&lock).await
            }
        };
        assert!(second > first, "{next}: {second} after {first}");
    }
}

#[tokio::test]
async fn adopt_and_raise_exceed_the_token_of_the_hold_without_counter_or_clock() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let counter = counter_key(&server, "a");
    let guard = acquire_free(&lock).await;
    let first = raise(&guard, guard.token().sequence() + DAY_MICROS).await;
    admin.call(&["DEL", &counter]).await;
    let second = raise(&guard, first).await;
    admin.call(&["DEL", &counter]).await;
    let third = client.adopt(&guard.hand_off().unwrap()).await.unwrap().token().sequence();
    assert!(first < second && second < third, "{first}, {second}, {third}");
    assert_outlives(&mut admin, &counter, third, "adopt").await;
}

#[tokio::test]
async fn a_quorum_member_whose_clock_is_behind_keeps_the_agreed_token() {
    redis_only!("moves the server's clock");
    if skip_on(NOT_STANDALONE, "the members of a quorum are standalone servers") {
        return;
    }
    let Some((fast, clock)) = Server::builder().with_clock().await else { return };
    clock.set_ahead(&fast, HOUR * 48).await;
    let servers = [fast, Server::dedicated().await, Server::dedicated().await];
    // Two servers are left, so the one that is behind is part of every majority.
    servers[2].kill().await;
    let client = quorum_client(&servers).await;
    let mut admin = servers[1].admin().await;
    // The first vote takes the slow path. Later ones know the servers' clocks.
    for name in ["a", "b", "b"] {
        let guard = client.lock(name).unwrap().acquire().await.unwrap();
        assert_outlives(&mut admin, &counter_key(&servers[1], name), guard.token().sequence(), name).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn a_plain_token_removes_the_expiry_that_another_client_set() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let first = acquire_and_release(&client(&server).await.lock("a").unwrap()).await;
    let plain = client_builder(&server).plain_tokens().connect().await.unwrap();
    assert_eq!(acquire_and_release(&plain.lock("a").unwrap()).await, first + 1);
    assert_eq!(pttl(&mut admin, &counter_key(&server, "a")).await, -1);
}
