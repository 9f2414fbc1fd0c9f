//! Fencing tokens are exact, strictly increasing, and constant during a hold.

use std::time::Duration;

use leasehold::{Evicted, Outcome};
use leasehold_testkit::Server;
use leasehold_tests::topology::is_memory;
use leasehold_tests::{acquire_free, client, client_builder, ms, own_process, redis_only};

use crate::lock::support::{assert_busy, counter_key, current_hold, record};
use crate::support::key;

#[tokio::test]
async fn tokens_increase_however_a_hold_ends() {
    own_process!();
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let clients = [client(&server).await, client(&server).await];
    let operator = clients[0].lock("a").unwrap();
    let mut last = 0;
    for round in 0..200 {
        let lock = clients[round % 2].lock("a").unwrap();
        let guard = lock.acquire().await.unwrap();
        let now = guard.token().sequence();
        assert!(now > last, "round {round}: {now} after {last}");
        last = now;
        match round % 4 {
            0 => assert_eq!(guard.release().await.unwrap(), Outcome::Released),
            1 => drop(guard),
            2 => {
                let seen = operator.inspect().await.unwrap();
                assert_eq!(operator.force_release(&seen).await.unwrap(), Evicted::Freed);
            }
            _ => {
                admin.call(&["DEL", &key(&server, "a")]).await;
            }
        }
    }
}

#[tokio::test]
async fn sixteen_digit_tokens_are_exact() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    for _ in 0..20 {
        let guard = acquire_free(&lock).await;
        let token = guard.token();
        let digits = token.sequence().to_string();
        assert_eq!(digits.len(), 16, "{digits}");
        assert_eq!(current_hold(&lock).await.holder().token(), token.sequence());
        assert_eq!(assert_busy(&lock).await.holder().unwrap().client().unwrap().token(), token.sequence());
        let metadata = record(&mut admin, &key(&server, "a")).await;
        let metadata = &metadata.iter().find(|(field, _)| field == "f").unwrap().1;
        assert!(metadata.starts_with(&format!("t{digits} ")), "{metadata}");
        let counter = admin.call(&["GET", &counter_key(&server, "a")]).await.text();
        assert_eq!(counter, digits, "Lua did not round the token");
        assert_eq!(token.resource(), lock.name());
        assert_eq!(token.to_string().parse::<leasehold::Token>().unwrap(), token);
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn tokens_increase_after_the_counter_is_lost() {
    redis_only!("reads or writes raw keys");
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let mut last = 0;
    for loss in ["none", "counter", "everything"] {
        match loss {
            "counter" => drop(admin.call(&["DEL", &counter_key(&server, "a")]).await),
            "everything" => drop(admin.call(&["FLUSHALL"]).await),
            _ => {}
        }
        let guard = acquire_free(&lock).await;
        assert!(guard.token().sequence() > last, "after the loss of {loss}");
        last = guard.token().sequence();
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn counter_ahead_of_the_clock_keeps_incrementing() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let ahead = 9_007_199_254_000_000_u64; // near 2^53, above which a double skips integers
    admin.call(&["SET", &counter_key(&server, "a"), &ahead.to_string()]).await;
    for n in 1..=5 {
        let guard = acquire_free(&lock).await;
        assert_eq!(guard.token().sequence(), ahead + n);
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

/// Corresponds to `testTokenIncrease` of Redisson's fenced lock: every acquire method gets the next number.
#[tokio::test]
async fn plain_tokens_count_from_one() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let client = client_builder(&server).plain_tokens().connect().await.unwrap();
    let lock = client.lock("a").unwrap();
    for n in 1..=5 {
        let guard = match n {
            1 | 2 => acquire_free(&lock).await,
            3 => lock.acquire().await.unwrap(),
            4 => lock.clone().fixed(ms(10_000)).unwrap().acquire().await.unwrap(),
            _ => lock.max_wait(ms(10_000)).acquire().await.unwrap(),
        };
        assert_eq!(guard.token().sequence(), n);
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    if !is_memory() {
        let ttl = admin.call(&["PTTL", &counter_key(&server, "a")]).await.int();
        assert_eq!(ttl, -1, "a plain counter must not expire");
    }
}

#[tokio::test]
async fn a_counter_expires_after_a_minute_or_the_configured_retention() {
    redis_only!("reads or writes raw keys");
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let default = client(&server).await;
    let hour = client_builder(&server).keep_counters(Duration::from_secs(3_600)).connect().await.unwrap();
    for (client, seconds) in [(default, 60), (hour, 3_600)] {
        let name = format!("kept-{seconds}");
        drop(acquire_free(&client.lock(&name).unwrap()).await);
        let left = admin.call(&["PTTL", &counter_key(&server, &name)]).await.int();
        assert!((seconds * 900..=seconds * 1_000).contains(&left), "{left} ms of {seconds} s");
    }
}
