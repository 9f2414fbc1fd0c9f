//! Tests tokens when the lock server loses data. They keep increasing unless the server's clock is behind
//! the last token. In that case the store rejects them until the counter is repaired.

use std::time::Duration;

use leasehold::{Client, Outcome, Token};
use leasehold_fencing::{FenceError, Memory, claim_or_repair};
use leasehold_testkit::Server;
use leasehold_tests::{client, client_builder, inspector::Inspector};

const HOUR: Duration = Duration::from_secs(3_600);

/// Every token issued for one lock.
#[derive(Default)]
struct TokenHistory(Vec<Token>);

impl TokenHistory {
    /// Acquires the lock five times, and checks that each token is larger than all earlier ones.
    async fn issue_five(&mut self, client: &Client, event: &str) {
        let lock = client.lock("job").unwrap();
        for _ in 0..5 {
            let guard = lock.acquire().await.unwrap();
            let token = guard.token();
            if let Some(last) = self.0.last() {
                assert!(token > *last, "after {event}: {token} is not above {last}");
            }
            self.0.push(token);
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        }
    }
}

#[tokio::test]
async fn tokens_increase_after_deletion_and_power_failure() {
    let server = Server::builder().arg("appendonly", "yes").arg("appendfsync", "always").start().await;
    let client = client(&server).await;
    let mut inspector = Inspector::on(&server).await;
    let fence = inspector.side_key("job", "fence");
    let mut history = TokenHistory::default();
    for _ in 0..2 {
        history.issue_five(&client, "the power failure").await;
        inspector.admin.call(&["DEL", &fence]).await;
        history.issue_five(&client, "the loss of the counter").await;
        inspector.admin.call(&["FLUSHALL"]).await;
        history.issue_five(&client, "the flush").await;
        inspector.admin.call(&["PEXPIRE", &fence, "0"]).await;
        history.issue_five(&client, "the counter expired").await;

        if server.skip_in_container() {
            continue;
        }
        let synced = server.aof_position().await;
        history.issue_five(&client, "no failure").await;
        server.lose_power(&synced).await;
        inspector = Inspector::on(&server).await;
        let count = inspector.admin.call(&["GET", &fence]).await.text().parse::<u64>().unwrap();
        assert!(count < history.0.last().unwrap().sequence(), "the last tokens should be lost");
    }
    history.issue_five(&client, "the power failure").await;
}

#[tokio::test]
async fn tokens_increase_after_restart_and_eviction() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let mut history = TokenHistory::default();
    for _ in 0..2 {
        history.issue_five(&client, "the eviction").await;
        server.restart().await;
        history.issue_five(&client, "the restart").await;

        let mut inspector = Inspector::on(&server).await;
        let fence = inspector.side_key("job", "fence");
        inspector
            .admin
            .call(&["CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory", "1"])
            .await;
        // The write fails, and makes the server evict every key.
        inspector.admin.call(&["SET", "filler", "x"]).await;
        assert_eq!(inspector.pttl(&fence).await, -2, "evicted");
        inspector.admin.call(&["CONFIG", "SET", "maxmemory", "0"]).await;
    }
    history.issue_five(&client, "the eviction").await;
}

#[tokio::test]
async fn tokens_increase_on_both_sides_of_a_split() {
    let primary = Server::dedicated().await;
    if primary.skip_in_container() {
        return;
    }
    let old = client(&primary).await;
    let mut history = TokenHistory::default();
    history.issue_five(&old, "no failure").await;
    let replica = primary.replica().await;
    replica.promote().await;
    let new = client(&replica).await;
    // Tokens that the primary issues from now on are not replicated.
    for _ in 0..3 {
        history.issue_five(&old, "the split, on the old side").await;
        history.issue_five(&new, "the split, on the new side").await;
    }
}

/// The clock is set back an hour and the counter is lost. Tokens increase again an hour later.
#[tokio::test]
async fn tokens_increase_once_the_clock_catches_up() {
    let Some((server, clock)) = Server::builder().with_clock().await else { return };
    let client = client(&server).await;
    let mut inspector = Inspector::on(&server).await;
    let fence = inspector.side_key("job", "fence");
    let mut history = TokenHistory::default();
    history.issue_five(&client, "no failure").await;
    clock.set_behind(&server, HOUR).await;
    history.issue_five(&client, "the clock step").await;
    inspector.admin.call(&["DEL", &fence]).await;
    clock.set_behind(&server, Duration::ZERO).await;
    history.issue_five(&client, "the clock step and the loss of the counter").await;
}

/// The new primary missed the last tokens, and its clock is an hour behind the old one's.
#[tokio::test]
async fn no_duplicates_after_failover_to_a_slow_clock() {
    let Some((_other, clock)) = Server::builder().with_clock().await else { return };
    let primary = Server::dedicated().await;
    let old = client(&primary).await;
    let mut history = TokenHistory::default();
    history.issue_five(&old, "no failure").await;
    let replica = primary.replica_with_clock(&clock).await;
    replica.promote().await;
    clock.set_behind(&replica, HOUR).await;
    history.issue_five(&old, "the split").await;

    let new = client(&replica).await;
    let mut after_promotion = TokenHistory::default();
    after_promotion.issue_five(&new, "the promotion").await;
    let is_duplicate = |token: &Token| history.0.iter().any(|issued| issued.sequence() == token.sequence());
    assert!(!after_promotion.0.iter().any(is_duplicate), "{:?} and {:?}", history.0, after_promotion.0);
    clock.set_behind(&replica, Duration::ZERO).await;
    history.issue_five(&new, "the clock caught up").await;
}

/// Tokens decrease if the counter is lost and the clock is an hour behind, or after any loss with plain
/// numbering.
#[tokio::test]
async fn lower_tokens_are_rejected_until_repaired() {
    let Some((server, clock)) = Server::builder().with_clock().await else { return };
    let mut inspector = Inspector::on(&server).await;
    for (name, client) in [
        ("clock-based", client(&server).await),
        ("plain", client_builder(&server).plain_tokens().connect().await.unwrap()),
    ] {
        let key = inspector.key(name);
        let fence = inspector.side_key(name, "fence");
        let lock = client.lock(name).unwrap();
        let stock: Memory<u32> = Memory::new();
        let mut last = None;
        for _ in 0..3 {
            let guard = lock.acquire().await.unwrap();
            stock.claim(&guard.token()).unwrap();
            last = Some(guard.token());
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        }
        clock.set_behind(&server, HOUR).await;
        inspector.admin.call(&["DEL", &key, &fence]).await;
        let last = last.unwrap();
        let expected = if name == "plain" { ["stale", "stale", "duplicate"] } else { ["stale"; 3] };
        for (attempt, expected) in expected.into_iter().enumerate() {
            let guard = lock.acquire().await.unwrap();
            let verdict = match stock.claim(&guard.token()) {
                Err(FenceError::Stale { .. }) => "stale",
                Err(FenceError::Duplicate { .. }) => "duplicate",
                other => panic!("{other:?}"),
            };
            assert_eq!(verdict, expected, "{name}, {attempt}");
            if attempt == 2 {
                let repair = claim_or_repair(&guard, guard.token(), async |token| stock.claim(&token));
                let (repaired, _) = repair.await.unwrap();
                assert!(repaired > last, "{repaired}");
            }
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        }
        clock.set_behind(&server, Duration::ZERO).await;
        let next = lock.acquire().await.unwrap();
        assert!(stock.claim(&next.token()).is_ok(), "the next holder needs no repair");
    }
}
