//! When waiters are rechecked, and how they rejoin a queue that the server has lost.

use std::time::Instant;

use super::*;
use crate::backend::api::Delivery;
use crate::base::backoff::Rng;
use crate::engine::events::timers::{FIRST_WAITER_DELAY, JITTER, MAX_INTERVAL, MIN_INTERVAL, RecheckPolicy};

#[test]
fn only_the_first_waiter_rechecks_without_jitter() {
    let (remaining, rng) = (Duration::from_secs(2), Rng::new(1));
    assert_eq!(RecheckPolicy::Push.delay(remaining, true, &rng), remaining + FIRST_WAITER_DELAY);
    let jitter = |_| RecheckPolicy::Push.delay(remaining, false, &rng).checked_sub(remaining).unwrap();
    let jitters: Vec<Duration> = (0..1_000).map(jitter).collect();
    assert!(jitters.iter().all(|jitter| *jitter < JITTER));
    assert!(jitters.iter().filter(|jitter| **jitter < JITTER / 2).count() < 600);
}

#[test]
fn polls_three_times_per_claim_time_and_never_spins() {
    let (ms, rng) = (Duration::from_millis, Rng::new(1));
    for claim_time in [200, 1_000, 5_000].map(ms) {
        let mut delays = (0..1_000).map(|_| RecheckPolicy::Polling(claim_time).delay(LEASE, false, &rng));
        assert!(delays.all(|delay| delay >= claim_time / 4 && delay <= claim_time / 3));
    }
    for policy in [RecheckPolicy::Push, RecheckPolicy::Polling(ms(200))] {
        assert_eq!(policy.delay(Duration::ZERO, true, &rng), MIN_INTERVAL);
    }
    assert_eq!(RecheckPolicy::Push.delay(ms(99_000), false, &rng), MAX_INTERVAL);
}

#[tokio::test]
async fn polling_uses_the_shortest_claim_time() {
    let harness = Harness::new();
    // A lease this short is its own claim time.
    let (context, specs) = (harness.context(), [2, 1, 3].map(|factor| spec("a", SHORT * factor)));
    let waiters = specs.each_ref().map(|spec| Acquisition::new(context, spec).unwrap());
    waiters.iter().for_each(Acquisition::become_waiter);
    let policy = || RecheckPolicy::of(context, &context.table(), &specs[0].keys);
    assert_eq!(policy(), RecheckPolicy::Push);
    harness.state().delivery = Delivery::Polling;
    assert_eq!(policy(), RecheckPolicy::Polling(SHORT));
    assert_eq!(policy().liveness_interval(), SHORT);
}

/// A dead holder sends no release, and the server reports an expiry late or never.
#[tokio::test]
async fn rechecks_when_the_holders_lease_ends() {
    let harness = Harness::new();
    let (owner, _task) = harness.queue(5, Duration::ZERO).await;
    harness.expect_acquire_of(owner).await;
}

#[tokio::test]
async fn rechecks_when_the_counter_is_broken() {
    let harness = Harness::new();
    let (owner, _task) = harness.queue(5, LEASE).await;
    harness.push(Push::CounterBroken { lock: "b".to_owned(), owner });
    harness.expect_no_request().await;
    harness.push(Push::CounterBroken { lock: "a".to_owned(), owner });
    harness.expect_acquire_of(owner).await;
}

#[tokio::test]
async fn rechecks_after_the_min_hold_of_an_own_release() {
    let harness = Harness::new();
    let records = [harness.hold("a", LEASE).await, harness.hold("a", LEASE).await];
    let (waiter, _task) = harness.queue(5, LEASE).await;
    release_in_background(harness.context(), &records[0]);
    harness.expect_release_of(records[0].owner).await.send(released());
    harness.expect_no_request().await;
    release_in_background(harness.context(), &records[1]);
    harness
        .expect_release_of(records[1].owner)
        .await
        .send(reply(ReleaseReply::Released { broken_key: None, min_hold_remaining: SHORT }));
    harness.expect_acquire_of(waiter).await;
}

/// The liveness deadline covers all waiters of the client.
#[tokio::test]
async fn grant_does_not_postpone_the_next_waiters_recheck() {
    let harness = Harness::new();
    let (first, _first_task) = harness.queue(5, LEASE).await;
    let (second, _second_task) = harness.queue(6, SHORT).await;
    sleep(Duration::from_millis(20)).await;
    let started = Instant::now();
    harness.push_grant(first, 9, Duration::from_secs(4));
    let _unanswered = harness.expect_claim_of(first).await;
    harness.expect_acquire_of(second).await;
    assert!(started.elapsed() < Duration::from_secs(1), "{:?}", started.elapsed());
}

#[tokio::test]
async fn waiter_keeps_its_place_while_the_server_is_full() {
    let harness = Harness::new();
    let (owner, _task) = harness.queue(5, Duration::ZERO).await;
    for _ in 0..2 {
        harness.expect_acquire_of(owner).await.fail(failure(BackendErrorKind::OutOfMemory));
    }
    harness.expect_acquire_of(owner).await;
}

/// The rechecks go unanswered for more than half of the lease, so the first successful reply is stale.
#[tokio::test]
async fn stale_reply_is_confirmed_instead_of_released() {
    let (harness, lease) = (Harness::with_timeout(SHORT), Duration::from_secs(1));
    let (owner, task) = harness.queue_with(spec("a", lease), 5, Duration::ZERO).await;
    let unanswered = [harness.expect_acquire_of(owner).await, harness.expect_acquire_of(owner).await];
    for _ in 0..2 {
        let responder = harness.expect_acquire_of(owner).await;
        assert!(unanswered.iter().all(Responder::timed_out));
        responder.send(acquired(lease));
    }
    let record = task.await.unwrap().unwrap();
    assert!(record.is_live() && record.needs_tombstone);
    assert_eq!(record.owner, owner);
}

/// The unanswered recheck may have put the first waiter back into a lost queue, which hides the loss.
#[tokio::test]
async fn all_waiters_requeue_after_a_lost_reply() {
    let harness = Harness::with_timeout(SHORT);
    let (first, _first_task) = harness.queue(5, Duration::ZERO).await;
    let (second, _second_task) = harness.queue(6, Duration::ZERO).await;
    let unanswered = harness.expect_acquire_of(first).await;
    let responder = harness.expect_acquire_of(first).await;
    assert!(unanswered.timed_out());
    responder.send(queued(5, LEASE));
    harness.expect_acquire_of(second).await.send(queued(6, LEASE));
    harness.expect_no_request().await;
}

#[tokio::test]
async fn interrupted_requeue_restarts() {
    let harness = Harness::new();
    let (first, _first_task) = harness.queue(5, Duration::ZERO).await;
    let (second, _second_task) = harness.queue(6, LEASE).await;
    let (third, _third_task) = harness.queue(7, Duration::ZERO).await;
    harness.expect_acquire_of(first).await.send(queued_with(5, held_by_other(LEASE), true));
    // The connection breaks before the requeue is sent.
    for owner in [second, third] {
        harness.expect_acquire_of(owner).await.fail(not_sent());
    }
    harness.push(Push::Missed);
    for (owner, ticket) in [(first, 5), (second, 6), (third, 7)] {
        harness.expect_acquire_of(owner).await.send(queued(ticket, LEASE));
    }
    harness.expect_no_request().await;
}

/// Only the first waiter is rechecked, and a free lock has no queue that could report the others as missing.
#[tokio::test]
async fn others_requeue_when_a_waiter_finds_the_lock_free() {
    let (harness, spec) = (Harness::new(), spec("a", LEASE));
    let context = harness.context();
    let waiters = [(); 4].map(|()| Acquisition::new(context, &spec).unwrap());
    let respond =
        |owner, reply| AcquireCall::begin(context, owner, Purpose::Wait).unwrap().finish(context, Ok(reply));
    for (ticket, waiter) in (1..).zip(&waiters) {
        waiter.become_waiter();
        respond(waiter.owner, queued(ticket, LEASE));
    }
    let next = || context.table().next_requeue(&spec.keys);
    respond(waiters[0].owner, reply(AcquireReply::Held { token: 7, remaining: LEASE, unclaimed: true }));
    assert_eq!(next(), None, "a normal hand-over needs no requeue");
    respond(waiters[1].owner, Reply { grants: vec![grant(waiters[2].owner, 9)], ..acquired(LEASE) });
    assert_eq!([next(), next()], [Some(waiters[3].owner.count), None], "a waiter with a grant is skipped");
}
