//! Whatever the lock's server loses: no number is given twice, and none falls, as long as its clock is not
//! behind the last token. Where it is, the store refuses, and the repair ends.

use std::time::Duration;

use leasehold::{Client, Outcome, Token};
use leasehold_fencing::{FenceError, Memory, claim_repairing};
use leasehold_testkit::Server;
use leasehold_tests::{client, inspector::Inspector, options};

const HOUR: Duration = Duration::from_secs(3_600);

/// Every token that was ever issued for one lock.
#[derive(Default)]
struct Ledger(Vec<Token>);

impl Ledger {
    /// Five more holds: each has a token above all others.
    async fn five_more(&mut self, client: &Client, behind: &str) {
        let lock = client.lock("job").unwrap();
        for _ in 0..5 {
            let guard = lock.acquire().await.unwrap();
            let token = guard.token();
            if let Some(last) = self.0.last() {
                assert!(token > *last, "behind {behind}: {token} is not above {last}");
            }
            self.0.push(token);
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        }
    }
}

#[tokio::test]
async fn p3_tokens_rise_over_what_is_deleted_and_over_a_power_failure() {
    let server = Server::builder().arg("appendonly", "yes").arg("appendfsync", "always").start().await;
    let client = client(&server).await;
    let mut inspector = Inspector::on(&server).await;
    let fence = inspector.side("job", "fence");
    let mut ledger = Ledger::default();
    for _ in 0..2 {
        ledger.five_more(&client, "the power failure").await;
        inspector.admin.call(&["DEL", &fence]).await;
        ledger.five_more(&client, "the loss of the counter").await;
        inspector.admin.call(&["FLUSHALL"]).await;
        ledger.five_more(&client, "the flush").await;
        inspector.admin.call(&["PEXPIRE", &fence, "0"]).await;
        ledger.five_more(&client, "the counter's end").await;

        if server.shut_in() {
            continue;
        }
        let synced = server.synced().await;
        ledger.five_more(&client, "nothing").await;
        server.lose_power(&synced).await;
        inspector = Inspector::on(&server).await;
        let count = inspector.admin.call(&["GET", &fence]).await.text().parse::<u64>().unwrap();
        assert!(count < ledger.0.last().unwrap().sequence(), "the last tokens are forgotten");
    }
    ledger.five_more(&client, "the power failure").await;
}

#[tokio::test]
async fn p3_tokens_rise_over_an_empty_restart_and_an_eviction() {
    let server = Server::own().await;
    let client = client(&server).await;
    let mut ledger = Ledger::default();
    for _ in 0..2 {
        ledger.five_more(&client, "the eviction").await;
        server.restart().await;
        ledger.five_more(&client, "the restart").await;

        let mut inspector = Inspector::on(&server).await;
        let fence = inspector.side("job", "fence");
        inspector
            .admin
            .call(&["CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory", "1"])
            .await;
        // Nothing can be written, and everything goes that can.
        inspector.admin.call(&["SET", "filler", "x"]).await;
        assert_eq!(inspector.pttl(&fence).await, -2, "evicted");
        inspector.admin.call(&["CONFIG", "SET", "maxmemory", "0"]).await;
    }
    ledger.five_more(&client, "the eviction").await;
}

#[tokio::test]
async fn p3_tokens_rise_over_a_promotion_and_on_both_sides_of_a_split() {
    let primary = Server::own().await;
    if primary.shut_in() {
        return;
    }
    let old = client(&primary).await;
    let mut ledger = Ledger::default();
    ledger.five_more(&old, "nothing").await;
    let replica = primary.replica().await;
    replica.promote().await;
    let new = client(&replica).await;
    // What the primary gives from now on never comes to the other side.
    for _ in 0..3 {
        ledger.five_more(&old, "the split, on the old side").await;
        ledger.five_more(&new, "the split, on the new side").await;
    }
}

/// Two seconds back at a promotion that lost the counter: after two seconds they rise again.
#[tokio::test]
async fn p3_a_clock_that_is_behind_costs_the_time_that_it_is_behind() {
    let Some((server, clock)) = Server::builder().with_clock().await else { return };
    let client = client(&server).await;
    let mut inspector = Inspector::on(&server).await;
    let fence = inspector.side("job", "fence");
    let mut ledger = Ledger::default();
    ledger.five_more(&client, "nothing").await;
    let behind = Duration::from_secs(2);
    clock.behind(&server, behind).await;
    ledger.five_more(&client, "the step, with its counter").await;
    inspector.admin.call(&["DEL", &fence]).await;
    tokio::time::sleep(behind).await;
    ledger.five_more(&client, "the step, without").await;
}

/// The new primary missed the last tokens, and its clock is two seconds behind the old one's.
#[tokio::test]
async fn p3_after_a_promotion_to_a_clock_that_is_behind_no_number_is_given_twice() {
    let Some((primary, clock)) = Server::builder().with_clock().await else { return };
    let behind = Duration::from_secs(2);
    clock.ahead(&primary, behind).await;
    let old = client(&primary).await;
    let mut ledger = Ledger::default();
    ledger.five_more(&old, "nothing").await;
    let replica = primary.replica().await;
    replica.promote().await;
    ledger.five_more(&old, "the split").await;

    let new = client(&replica).await;
    let mut meanwhile = Ledger::default();
    meanwhile.five_more(&new, "the promotion").await;
    let twice = |token: &Token| ledger.0.iter().any(|given| given.sequence() == token.sequence());
    assert!(!meanwhile.0.iter().any(twice), "{:?} and {:?}", ledger.0, meanwhile.0);
    tokio::time::sleep(behind).await;
    ledger.five_more(&new, "the time that the clock was behind").await;
}

/// An hour back: beyond what the numbering bears. In plain numbering every loss is.
#[tokio::test]
async fn p3_beyond_the_bound_the_store_refuses_and_three_rounds_repair() {
    let Some((server, clock)) = Server::builder().with_clock().await else { return };
    let mut inspector = Inspector::on(&server).await;
    for (name, client) in [
        ("floored", client(&server).await),
        ("plain", options(&server).plain_tokens().connect().await.unwrap()),
    ] {
        let (key, fence) = (inspector.key(name), inspector.side(name, "fence"));
        let lock = client.lock(name).unwrap();
        let stock: Memory<u32> = Memory::new();
        let mut last = None;
        for _ in 0..3 {
            let guard = lock.acquire().await.unwrap();
            stock.claim(&guard.token()).unwrap();
            last = Some(guard.token());
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        }
        clock.behind(&server, HOUR).await;
        inspector.admin.call(&["DEL", &key, &fence]).await;
        let last = last.unwrap();
        let wanted = if name == "plain" { ["stale", "stale", "duplicate"] } else { ["stale"; 3] };
        for (nth, wanted) in wanted.into_iter().enumerate() {
            let guard = lock.acquire().await.unwrap();
            let verdict = match stock.claim(&guard.token()) {
                Err(FenceError::Stale { .. }) => "stale",
                Err(FenceError::Duplicate { .. }) => "duplicate",
                other => panic!("{other:?}"),
            };
            assert_eq!(verdict, wanted, "{name}, {nth}");
            if nth == 2 {
                let repair = claim_repairing(&guard, guard.token(), async |token| stock.claim(&token));
                let (repaired, _) = repair.await.unwrap();
                assert!(repaired > last, "{repaired}");
            }
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        }
        clock.behind(&server, Duration::ZERO).await;
        let next = lock.acquire().await.unwrap();
        assert!(stock.claim(&next.token()).is_ok(), "and nobody after it needs a repair");
    }
}
