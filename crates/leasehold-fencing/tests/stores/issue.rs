//! Tests that tokens keep increasing when the counter is lost, and that stores reject them when they do
//! not.

use std::time::Duration;

use leasehold_fencing::{FenceError, IssueError, Issuer, Memory, RepairError, Token, claim_or_repair};
use leasehold_testdb::redis::{TIMEOUT, client, client_at};
use leasehold_testdb::tokens::token;
use leasehold_testkit::{Admin, Server, eventually, stats};

const HOUR_MICROS: u64 = 3600 * 1_000_000;

/// Every token issued in a test. Each must be larger than the previous one.
#[derive(Default)]
struct TokenHistory(Vec<Token>);

impl TokenHistory {
    async fn issue_five(&mut self, event: &str, issuer: &Issuer) {
        for _ in 0..5 {
            let holder = u8::try_from(self.0.len() % 251).unwrap();
            let next = issuer.issue("job", [holder; 16]).await.unwrap();
            if let Some(last) = self.0.last() {
                assert!(next > *last, "after {event}: {next} is not above {last}");
            }
            self.0.push(next);
        }
    }
}

async fn issuer_on(server: &Server) -> Issuer {
    Issuer::new(client(server).await).timeout(TIMEOUT)
}

async fn clock(admin: &mut Admin) -> u64 {
    let time = admin.call(&["TIME"]).await.texts();
    time[0].parse::<u64>().unwrap() * 1_000_000 + time[1].parse::<u64>().unwrap()
}

#[tokio::test]
async fn tokens_increase_after_counter_loss() {
    let server = Server::builder().arg("appendonly", "yes").arg("appendfsync", "always").start().await;
    let mut admin = server.admin().await;
    let issuer = issuer_on(&server).await;
    let mut history = TokenHistory::default();
    history.issue_five("no failure", &issuer).await;

    admin.call(&["DEL", "{job}:fence"]).await;
    history.issue_five("the counter was deleted", &issuer).await;
    admin.call(&["FLUSHALL"]).await;
    history.issue_five("a flush", &issuer).await;
    admin.call(&["PEXPIRE", "{job}:fence", "0"]).await;
    assert_eq!(issuer.current("job").await.unwrap(), None);
    history.issue_five("the counter expired", &issuer).await;

    let synced = server.aof_position().await;
    history.issue_five("no failure", &issuer).await;
    let lost = issuer.current("job").await.unwrap();
    server.lose_power(&synced).await;
    wait_for_reconnect(&issuer).await;
    assert!(issuer.current("job").await.unwrap() < lost, "the last tokens should be lost");
    history.issue_five("the append-only file was truncated", &issuer).await;
}

async fn wait_for_reconnect(issuer: &Issuer) {
    eventually("the client reconnects", Duration::from_secs(10), async || {
        issuer.current("job").await.is_ok()
    })
    .await;
}

#[tokio::test]
async fn tokens_increase_after_restart_and_eviction() {
    let server = Server::dedicated().await;
    let issuer = issuer_on(&server).await;
    let mut history = TokenHistory::default();
    history.issue_five("no failure", &issuer).await;
    server.restart().await;
    wait_for_reconnect(&issuer).await;
    assert_eq!(issuer.current("job").await.unwrap(), None);
    history.issue_five("a restart without persistence", &issuer).await;

    let mut admin = server.admin().await;
    // The counter is the only key with an expiry, so this policy evicts it. Others pick keys at random.
    admin.call(&["CONFIG", "SET", "maxmemory-policy", "volatile-ttl"]).await;
    admin.call(&["CONFIG", "SET", "maxmemory", "1"]).await;
    let refused = admin.call(&["SET", "filler", "x"]).await;
    assert!(refused.error().is_some(), "{refused:?}");
    assert_eq!(issuer.current("job").await.unwrap(), None, "evicted");
    admin.call(&["CONFIG", "SET", "maxmemory", "0"]).await;
    history.issue_five("an eviction", &issuer).await;
}

#[tokio::test]
async fn tokens_increase_after_promoting_a_lagging_replica() {
    let primary = Server::dedicated().await;
    let on_primary = issuer_on(&primary).await;
    let mut history = TokenHistory::default();
    history.issue_five("no failure", &on_primary).await;
    let replica = primary.replica().await;
    replica.promote().await;
    let on_replica = issuer_on(&replica).await;
    assert_eq!(on_replica.current("job").await.unwrap(), history.0.last().map(Token::sequence));

    // Both servers issue tokens, because the primary keeps running after the replica is promoted.
    history.issue_five("the link was cut", &on_primary).await;
    history.issue_five("the promotion", &on_replica).await;
    history.issue_five("the split, old side", &on_primary).await;
    history.issue_five("the split, new side", &on_replica).await;
}

/// With plain numbering, a lost counter issues the same sequence again. The store tells the holders apart.
#[tokio::test]
async fn plain_duplicate_is_rejected_and_repaired() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let issuer = issuer_on(&server).await.plain();
    let stock: Memory<u32> = Memory::new();
    let first = issuer.issue("job", [1; 16]).await.unwrap();
    assert_eq!(first.sequence(), 1);
    assert_eq!(admin.call(&["PTTL", "{job}:fence"]).await.int(), -1, "plain counters never expire");
    stock.claim(&first).unwrap();

    admin.call(&["DEL", "{job}:fence"]).await;
    let second = issuer.issue("job", [2; 16]).await.unwrap();
    assert_eq!(second.sequence(), 1);
    assert!(matches!(stock.claim(&second), Err(FenceError::Duplicate { .. })));
    let rounds = std::cell::Cell::new(0);
    let (repaired, claim) = claim_or_repair(&issuer, second, async |token| {
        rounds.set(rounds.get() + 1);
        stock.claim(&token)
    })
    .await
    .unwrap();
    assert_eq!((repaired.sequence(), rounds.get()), (2, 2));
    claim.update(|left| *left = Some(1)).unwrap();
}

/// Simulates a failover to a server whose clock is an hour behind: the store has seen a token an hour
/// ahead of the clock, and the counter is gone.
#[tokio::test]
async fn stale_token_after_clock_step_is_repaired() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let issuer = issuer_on(&server).await;
    let stock: Memory<u32> = Memory::new();
    let ahead = token("job", clock(&mut admin).await + HOUR_MICROS, 1);
    stock.claim(&ahead).unwrap();

    let late = issuer.issue("job", [2; 16]).await.unwrap();
    assert!(matches!(stock.claim(&late), Err(FenceError::Stale { .. })));
    let rounds = std::cell::Cell::new(0);
    let (repaired, _) = claim_or_repair(&issuer, late, async |token| {
        rounds.set(rounds.get() + 1);
        // Another holder repairs concurrently, once.
        if rounds.get() == 2 {
            let other = issuer.issue("job", [3; 16]).await.unwrap();
            stock.claim(&other).unwrap();
        }
        stock.claim(&token)
    })
    .await
    .unwrap();
    assert!(repaired > ahead && rounds.get() <= 4, "{repaired}");
    let next = issuer.issue("job", [4; 16]).await.unwrap();
    assert!(next > repaired, "the counter stays ahead of the clock");

    // Repairs stop if the store rejects every token.
    let calls = std::cell::Cell::new(0);
    let outcome = claim_or_repair(&issuer, next, async |token| {
        calls.set(calls.get() + 1);
        Err::<(), _>(FenceError::<std::convert::Infallible>::Stale { stored: token.mark(), ours: token })
    })
    .await;
    assert!(matches!(outcome, Err(RepairError::Claim(FenceError::Stale { .. }))));
    assert_eq!(calls.get(), 4, "one attempt and three repairs");
}

/// Tokens increase as long as the clock is behind by less than the time since the last token.
#[tokio::test]
async fn tokens_increase_once_the_clock_catches_up() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let issuer = issuer_on(&server).await;
    let ahead = clock(&mut admin).await + 500_000;
    assert_eq!(issuer.raise("job", ahead).await.unwrap(), ahead);
    let last = issuer.issue("job", [1; 16]).await.unwrap();
    assert!(last.sequence() > ahead);
    admin.call(&["DEL", "{job}:fence"]).await;
    let has_passed = async || clock(&mut admin).await > last.sequence();
    eventually("the clock passes the last token", Duration::from_secs(60), has_passed).await;
    assert!(issuer.issue("job", [2; 16]).await.unwrap() > last);
}

#[tokio::test]
async fn sequences_are_exact_up_to_the_maximum() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let issuer = issuer_on(&server).await;
    // Lua's default number format would round a 16-digit counter.
    let start = clock(&mut admin).await + HOUR_MICROS + 7;
    assert_eq!(issuer.raise("job", start).await.unwrap(), start);
    for step in 1..=3 {
        assert_eq!(issuer.issue("job", [1; 16]).await.unwrap().sequence(), start + step);
    }
    assert_eq!(issuer.current("job").await.unwrap(), Some(start + 3));
    assert_eq!(issuer.raise("job", 5).await.unwrap(), start + 3, "never lowered");

    for (count, is_valid) in [
        ("9007199254740989", true),
        ("9007199254740990", false),
        ("9007199254740991", false),
        ("9223372036854775807", false),
        ("-5", false),
        ("nonsense", false),
    ] {
        admin.call(&["SET", "{job}:fence", count]).await;
        let outcome = issuer.issue("job", [1; 16]).await;
        assert_eq!(outcome.is_ok(), is_valid, "{count}: {outcome:?}");
        if let Err(error) = outcome {
            assert!(matches!(error, IssueError::BrokenCounter(_)), "{count}: {error:?}");
        }
    }
    admin.call(&["DEL", "{job}:fence"]).await;
    admin.call(&["LPUSH", "{job}:fence", "x"]).await;
    assert!(matches!(issuer.issue("job", [1; 16]).await, Err(IssueError::BrokenCounter(_))));
}

#[tokio::test]
async fn invalid_counter_is_refused_and_left_unchanged() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let clock_based = issuer_on(&server).await;
    let garbage = ["", "x", "1.5", "1e3", " 1", "+1", "007", "00", "-0", "-1", "-5"];
    let too_large = ["9007199254740991", "9007199254740993", "9999999999999999", "-9223372036854775808"];
    let mut failures = Vec::new();
    for (issuer, expiry) in [(clock_based.clone(), &[][..]), (clock_based.plain(), &["EX", "3600"])] {
        for value in garbage.into_iter().chain(too_large) {
            for method in ["issue", "raise", "current"] {
                admin.call(&[&["SET", "{job}:fence", value], expiry].concat()).await;
                let error = match method {
                    "issue" => issuer.issue("job", [1; 16]).await.err(),
                    "raise" => issuer.raise("job", 10).await.err(),
                    _ => issuer.current("job").await.err(),
                };
                let left = admin.call(&["GET", "{job}:fence"]).await.text();
                let ttl = admin.call(&["TTL", "{job}:fence"]).await.int();
                let same_ttl = if expiry.is_empty() { ttl == -1 } else { ttl > 1800 };
                if !matches!(error, Some(IssueError::BrokenCounter(_))) || left != value || !same_ttl {
                    failures.push(format!("{method} {value:?}: {error:?}, left {left:?}, TTL {ttl}"));
                }
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[tokio::test]
async fn raise_rejects_a_mark_too_far_ahead() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let clock_based = issuer_on(&server).await;
    let now = clock(&mut admin).await;
    let decade = 10 * 366 * 24 * HOUR_MICROS;
    for too_far in [now + decade + HOUR_MICROS, Token::MAX_SEQUENCE, u64::MAX] {
        assert!(
            matches!(clock_based.raise("job", too_far).await, Err(IssueError::AbsurdMark(_))),
            "{too_far}"
        );
    }
    assert_eq!(clock_based.current("job").await.unwrap(), None);
    clock_based.raise("job", now + decade - HOUR_MICROS).await.unwrap();
    // A clock-based mark (about 1.8e15) is far ahead of a plain counter.
    let plain = issuer_on(&server).await.plain();
    assert!(matches!(plain.raise("plain", now).await, Err(IssueError::AbsurdMark(_))));
    assert_eq!(plain.raise("plain", 41).await.unwrap(), 41);
    assert_eq!(plain.issue("plain", [1; 16]).await.unwrap().sequence(), 42);
    assert_eq!(admin.call(&["PTTL", "{plain}:fence"]).await.int(), -1);
    let expires = u64::try_from(admin.call(&["PEXPIRETIME", "{job}:fence"]).await.int()).unwrap();
    assert_eq!(expires, (now + decade - HOUR_MICROS).div_ceil(1_000) + 60_000, "a minute after the mark");
}

#[tokio::test]
async fn counter_expires_a_minute_after_the_clock_passes_it() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let issuer = issuer_on(&server).await;
    let mut assert_expiry = async |sequence: u64| {
        let expires = admin.call(&["PEXPIRETIME", "{job}:fence"]).await.int();
        let margin = expires - i64::try_from(sequence / 1_000).unwrap();
        assert!((60_000..=61_000).contains(&margin), "expires {margin} ms after {sequence}");
    };
    let first = issuer.issue("job", [1; 16]).await.unwrap().sequence();
    assert_expiry(first).await;
    assert_expiry(issuer.raise("job", first + 48 * HOUR_MICROS).await.unwrap()).await;
    assert_expiry(issuer.issue("job", [1; 16]).await.unwrap().sequence()).await;
}

#[tokio::test]
async fn large_value_at_the_counter_key_is_not_read() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let issuer = issuer_on(&server).await;
    admin.call(&["SET", "{job}:fence", &"7".repeat(1 << 20)]).await;
    assert!(matches!(issuer.current("job").await, Err(IssueError::BrokenCounter(_))));
    assert!(matches!(issuer.raise("job", 5).await, Err(IssueError::BrokenCounter(_))));
    assert!(matches!(issuer.issue("job", [1; 16]).await, Err(IssueError::BrokenCounter(_))));
    assert_eq!(stats(&mut admin).await.of("get"), 0);
}

#[tokio::test]
async fn works_without_strlen_and_pttl_permission() {
    let server = Server::builder().acl("~* +@all -strlen -pttl").dedicated().start().await;
    let issuer = Issuer::new(client_at(&server.url()).await).timeout(TIMEOUT);
    assert_eq!(issuer.current("job").await.unwrap(), None);
    let first = issuer.issue("job", [1; 16]).await.unwrap().sequence();
    assert_eq!(issuer.raise("job", first + 5).await.unwrap(), first + 5);
    assert_eq!(issuer.clone().plain().issue("job", [1; 16]).await.unwrap().sequence(), first + 6);
    assert_eq!(issuer.current("job").await.unwrap(), Some(first + 6));
}

#[tokio::test]
async fn counters_can_be_kept_for_the_longest_duration() {
    let server = Server::dedicated().await;
    let issuer = issuer_on(&server).await.keep_counters(Duration::MAX);
    let first = issuer.issue("job", [1; 16]).await.unwrap().sequence();
    let raised = issuer.raise("job", first + HOUR_MICROS).await.unwrap();
    assert_eq!(issuer.issue("job", [2; 16]).await.unwrap().sequence(), raised + 1);
}
