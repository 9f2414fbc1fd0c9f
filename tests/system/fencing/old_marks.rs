//! Tests how fences forget old marks. The simulation tests the passing of time on Redis.

use std::time::{Duration, UNIX_EPOCH};

use futures_util::FutureExt as _;
use leasehold::{Client, Token};
use leasehold_fencing::{FenceError, Gate, Memory, claim_or_repair, lua};
use leasehold_testdb::tokens::token;
use leasehold_testkit::Server;
use leasehold_tests::rng::Rng;
use leasehold_tests::{COMMAND_TIMEOUT, acquire_free};

const DAY: u64 = 86_400_000_000;

fn days_ago(days: u64) -> u64 {
    u64::try_from(UNIX_EPOCH.elapsed().unwrap().as_micros()).unwrap() - days * DAY
}

/// Plays 1,000 days of orders, and gives `lead` a turn every 40 days. `size` is the number of marks.
fn play_1000_days(
    claim: impl Fn(&Token) -> Result<(), FenceError>,
    lead: impl Fn(),
    size: impl Fn() -> usize,
) {
    let mut rng = Rng::new(1);
    let start = days_ago(1_000);
    let mut stale = Vec::new();
    for day in 0..1_000 {
        for order in 0..rng.below(200) {
            let (name, sequence) = (format!("orders:{day}-{order}"), start + day * DAY + order * 10);
            claim(&token(&name, sequence, 2)).unwrap();
            stale.push(token(&name, sequence - rng.below(2), 1));
        }
        if day % 40 == 0 {
            lead();
        }
        assert!(size() <= 10_000, "{} marks on day {day}", size());
    }
    for token in &stale {
        assert!(claim(token).unwrap_err().is_refused(), "{token}");
    }
}

#[test]
fn a_gate_stays_bounded_and_safe_for_1000_days() {
    let gate = Gate::new();
    let (leader, plain) = (token("leader", days_ago(1_000), 1), token("plain", 7, 1));
    let open = token("open", days_ago(1_000), 1);
    let _passage = gate.enter(&open).now_or_never().unwrap().unwrap();
    gate.admit(&plain).unwrap();
    let lead = || assert!(gate.admit(&leader).is_ok());
    play_1000_days(|token| gate.admit(token).map(drop), lead, || gate.marks().len());
    assert_eq!([gate.mark("plain"), gate.mark("open")], [Some(plain.mark()), Some(open.mark())]);
    gate.admit(&token("new plain", 1, 1)).unwrap();

    let restored = Gate::from_marks(gate.marks());
    let old = token("orders:old", days_ago(500), 1);
    assert!(matches!(restored.admit(&old), Err(FenceError::TooOld { .. })));
}

#[test]
fn a_memory_stays_bounded_and_safe_for_1000_days() {
    let memory = Memory::new();
    let claim = |name| memory.claim(&token(name, days_ago(1_000), 1)).unwrap();
    let (leader, with_value) = (claim("leader"), claim("with value"));
    with_value.update(|value| *value = Some(1)).unwrap();
    let process = |token: &Token| {
        let order = memory.claim(token)?;
        order.update(|value| *value = Some(0))?;
        order.update(|value| *value = None)
    };
    let size = || format!("{memory:?}").trim_matches(|c: char| !c.is_ascii_digit()).parse().unwrap();
    play_1000_days(process, || assert_eq!(leader.read(), Ok(None)), size);
    assert_eq!(with_value.read(), Ok(Some(1)));
}

/// Adds enough marks for a sweep.
fn fill(gate: &Gate, sequence: u64) {
    for order in 0..10_000 {
        gate.admit(&token(&format!("orders:{sequence}-{order}"), sequence, 1)).unwrap();
    }
}

#[test]
fn tokens_from_the_future_make_a_gate_forget_nothing() {
    let gate = Gate::new();
    gate.admit(&token("recent", days_ago(2), 1)).unwrap();
    gate.admit(&token("newer", days_ago(2) + 1, 1)).unwrap();
    fill(&gate, days_ago(0) + 60 * DAY);
    assert!(gate.mark("recent").is_some());
    gate.admit(&token("new", days_ago(2), 1)).unwrap();
}

#[test]
fn a_gate_keeps_a_mark_that_was_used_while_no_resource_was_added() {
    let gate = Gate::new();
    let leader = token("leader", days_ago(100), 1);
    gate.admit(&token("unused", days_ago(100), 1)).unwrap();
    gate.admit(&token("last", days_ago(100) + 1, 1)).unwrap();
    gate.admit(&leader).unwrap();
    fill(&gate, days_ago(0));
    assert_eq!([gate.mark("leader"), gate.mark("unused")], [Some(leader.mark()), None]);
}

#[tokio::test]
async fn an_old_token_without_a_mark_is_refused_until_it_is_repaired() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let builder = || Client::builder(&server.admin_url()).command_timeout(COMMAND_TIMEOUT);
    let fence = builder().connect().await.unwrap().redis_fence("orders").unwrap().timeout(COMMAND_TIMEOUT);
    // This counter has stopped following the clock, so only the repair can raise it.
    admin.call(&["SET", "{orders:1}:fence", &days_ago(41).to_string()]).await;
    let plain = builder().plain_tokens().connect().await.unwrap();
    let guard = acquire_free(&plain.lock("orders:1").unwrap()).await;

    let error = fence.claim(&guard.token(), "mark").await.unwrap_err();
    assert!(matches!(error, FenceError::TooOld { .. }), "{error}");
    assert!(
        ["over 40 days old", "acquire the lock again"].iter().all(|part| error.to_string().contains(part))
    );
    assert_eq!(admin.call(&["EXISTS", "mark"]).await.int(), 0);

    claim_or_repair(&guard, guard.token(), async |token| fence.claim(&token, "mark").await).await.unwrap();
    let days_left = admin.call(&["TTL", "mark"]).await.int() / 86_400;
    assert!((40..=41).contains(&days_left), "{days_left}");
}

#[tokio::test]
async fn tokens_outside_the_default_retention_are_never_too_old() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let builder = || Client::builder(&server.admin_url()).command_timeout(COMMAND_TIMEOUT);
    let fence_of = |client: Client| client.redis_fence("orders").unwrap().timeout(COMMAND_TIMEOUT);
    let fence = fence_of(builder().connect().await.unwrap());
    let of_plain_client = fence_of(builder().plain_tokens().connect().await.unwrap());
    let of_redisson_client = fence_of(builder().redisson().connect().await.unwrap());
    let with_keep = fence.clone().keep_marks(Duration::from_secs(600));
    let in_memory = acquire_free(&leasehold::memory::Store::new().client().lock("orders:1").unwrap()).await;
    let old = |name| token(name, days_ago(50), 1);
    for (fence, token, seconds_left) in [
        (&fence, old("orders"), -1..=-1),
        (&fence, old("orders#1"), -1..=-1),
        (&fence, token("orders:1", 7, 1), -1..=-1),
        (&fence, in_memory.token(), -1..=-1),
        (&of_plain_client, old("orders:1"), -1..=-1),
        (&of_redisson_client, old("orders:1"), -1..=-1),
        (&with_keep, old("orders:1"), 500..=600),
    ] {
        fence.claim(&token, "mark").await.unwrap();
        assert!(seconds_left.contains(&admin.call(&["TTL", "mark"]).await.int()), "{token}");
        admin.call(&["DEL", "mark"]).await;
    }
    let token = old("orders:1").to_string();
    for script in [lua::CLAIM, lua::CALL] {
        assert_eq!(admin.call(&["EVAL", script, "1", "mark", &token, "PTTL", "mark"]).await.int(), -1);
    }
}
