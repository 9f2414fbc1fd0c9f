//! Closing a client.

use std::sync::Arc;

use super::*;
use crate::simulation::world::Trace;

#[test]
fn close_ends_all_tasks() {
    Rig::run(async |rig| {
        rig.client.close_within(LEASE).await;
        assert_eq!(Arc::strong_count(&rig.lock.driver.context), 1);
        sleep(ms(10)).await;
        assert_eq!(rig.process.task_count(), 0);
    });
}

#[test]
fn the_waits_that_close_ends_do_not_make_a_lock_hot() {
    Rig::run(async |rig| {
        let guard = rig.hold("a", LEASE).await;
        let waiters: Vec<_> = (0..100).map(|_| rig.spawn(&rig.lock)).collect();
        sleep(SECOND).await;
        // The lock then passes through the waiters as they leave.
        drop(guard);
        rig.client.close_within(LEASE).await;
        futures_util::future::join_all(waiters).await;
        assert_eq!(Trace::current().count("WARN"), 0);
    });
}

#[test]
fn close_keeps_its_time_limit_if_the_server_is_silent() {
    Rig::run(async |rig| {
        let mut guards = Vec::new();
        for n in 0..640 {
            guards.push(rig.hold(&format!("a{n}"), LEASE).await);
        }
        rig.world.network().machines[0].is_frozen = true;
        timeout(SHORT + ms(10), rig.client.close_within(SHORT)).await.unwrap();
        assert!(guards.iter().all(|guard| guard.state() == HoldState::Lost(LostReason::Closed)));
        // The client stays connected for as long as dropping a guard could free a lock.
        sleep(LEASE).await;
        assert_eq!(rig.process.task_count(), 0);
    });
}

#[test]
fn tasks_end_with_the_last_guard_that_has_outlasted_repeated_closing() {
    Rig::run(async |rig| {
        let guard = rig.hold("a", LEASE).await;
        rig.client.close_within(SHORT).await;
        timeout(SHORT, rig.client.close_within(LEASE)).await.expect("the second call waits for its limit");
        assert!(rig.exists("a"));
        assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Closed));
        sleep(SHORT).await;
        assert_eq!((rig.exists("a"), rig.process.task_count()), (false, 0));
    });
}

#[test]
fn close_waits_for_a_release_in_flight() {
    Rig::run(async |rig| {
        let guard = rig.hold("a", LEASE).await;
        let started = Instant::now();
        rig.plan("release", [DelayRequest(SECOND)]);
        let (outcome, ()) = join!(guard.release(), async {
            rig.client.close_within(LEASE).await;
            assert!(started.elapsed() > SECOND);
        });
        assert_eq!(outcome.unwrap(), Outcome::Released);
    });
}

#[test]
fn close_does_not_wait_for_a_cancelled_release_that_was_resent() {
    Rig::run(async |rig| {
        rig.plan("release", [Ignore]);
        timeout(SHORT, rig.hold("a", LEASE).await.release()).await.unwrap_err();
        timeout(SHORT, rig.client.close_within(LEASE)).await.unwrap();
        assert_eq!(rig.sent(), ["release 1"; 2]);
    });
}

#[test]
fn closing_during_a_request_reports_a_possible_change() {
    Rig::run(async |rig| {
        rig.plan("acquire", [DelayReply(SHORT)]);
        let lock = rig.lock.no_wait();
        let error = join!(lock.acquire(), rig.client.close_within(LEASE)).0.unwrap_err();
        assert_eq!((error.kind(), error.may_have_changed_server()), (ErrorKind::Closed, true));
    });
}

#[test]
fn close_with_holds_and_waiters_logs_no_error_and_leaves_no_task() {
    Rig::run(async |rig| {
        let guards = [rig.hold("a", LEASE).await, rig.hold("b", LEASE).await];
        let waiter = rig.queue(&rig.lock).await;
        let holder = async {
            for guard in guards {
                assert_eq!(guard.lost().await, LostReason::Closed);
                assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Closed));
            }
        };
        join!(rig.client.close_within(LEASE), holder);
        assert_eq!(rig.deployment.leftovers(&["a", "b"]), NOTHING);
        // Closing again has no effect.
        rig.client.close_within(LEASE).await;
        rig.sent();
        for result in [waiter.await.unwrap(), rig.lock.acquire().await, rig.lock.no_wait().acquire().await] {
            assert_eq!(result.unwrap_err().kind(), ErrorKind::Closed);
        }
        assert_eq!(rig.lock.inspect().await.unwrap_err().kind(), ErrorKind::Closed);
        assert_eq!(rig.sent_within(SECOND).await, NOTHING);
        assert_eq!((rig.process.task_count(), Trace::current().count("lock lost")), (0, 2));
    });
}

#[test]
fn close_warns_of_a_lost_hold_unless_it_is_a_leadership() {
    Rig::run(async |rig| {
        let logged = || {
            ["INFO  the term as the leader has ended", "WARN  lock lost"]
                .map(|text| Trace::current().count(text))
        };
        let election = |name| rig.client.election(name).unwrap();
        let overdue = election("overdue").max_hold(SECOND).unwrap().campaign("me").await.unwrap();
        overdue.lost().await;
        assert_eq!(logged(), [0, 1], "a leader warns of any other loss");

        let guard = rig.hold("a", LEASE).await;
        let leadership = election("idle").campaign("me").await.unwrap();
        let holder = async move { join!(guard.lost(), leadership.lost()) };
        let working = election("working");
        let close = async {
            tokio::time::sleep(SECOND).await;
            rig.client.close_within(LEASE).await;
        };
        join!(working.run("me", |_| std::future::pending::<Result<(), String>>()), close, holder).0.unwrap();
        assert_eq!(logged(), [2, 2]);
    });
}

/// Plain tokens count the holders, so a grant to the closing client's own waiter would show as a gap.
#[test]
fn close_hands_locks_over_to_other_clients() {
    Rig::run_with(Layout::Standalone, crate::ClientBuilder::plain_tokens, async |rig| {
        let other = rig.deployment.builder().plain_tokens().connect_in(rig.process.environment(false));
        let (guard, _own_waiter) = (rig.hold("a", LEASE).await, rig.queue(&rig.lock).await);
        let waiter = rig.queue(&other.await.unwrap().lock("a").unwrap()).await;
        join!(rig.client.close_within(LEASE), async move { guard.lost().await });
        assert_eq!(ends_within(ms(10), waiter).await.unwrap().token().sequence(), 2);
    });
}
