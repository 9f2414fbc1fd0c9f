//! Panics in the backend and in tracing subscribers.

use std::panic::AssertUnwindSafe;

use futures_util::FutureExt as _;

use super::*;
use crate::base::panic::contain;
use crate::simulation::world::Trace;

/// Asserts that the client has logged exactly one injected panic for each of these tasks.
#[track_caller]
fn assert_contained(tasks: &[&str]) {
    let errors = Trace::current().take_errors();
    assert_eq!(errors.len(), tasks.len(), "{errors:?}");
    for (line, task) in errors.iter().zip(tasks) {
        assert!(line.contains(&format!("task={task:?} panic=\"injected panic\"")), "{line}");
    }
}

#[test]
fn renewal_panic_is_logged_and_loses_no_hold() {
    Rig::run(async |rig| {
        rig.plan("renew", [Fault::Panic, Fault::Panic]);
        let guards = [rig.hold("a", SECOND * 6).await, rig.hold("b", SECOND * 6).await];
        sleep(SECOND * 12).await;
        assert_contained(&["renewal"; 2]);
        for guard in guards {
            assert_eq!(guard.state(), HoldState::Safe);
            release(guard).await;
        }
    });
}

/// The panic stands for a writer that blocks, because the code after the first line of the log does not run either.
#[test]
fn holds_that_are_lost_together_all_end_before_the_first_is_logged() {
    for is_deleted in [true, false] {
        Rig::run(async |rig| {
            let hold = async |name| {
                rig.client.lock(name).unwrap().max_hold(SECOND * 5).unwrap().acquire().await.unwrap()
            };
            rig.world.network().latency = 1..=1;
            let guards = futures_util::future::join_all(["a", "b", "c"].map(hold)).await;
            let tokens: Vec<_> = guards.iter().map(|guard| guard.cancellation_token()).collect();
            Trace::current().panic_at("lock lost");
            if is_deleted {
                rig.world.network().admin(0, &["DEL", "a", "b", "c"]);
            }
            futures_util::future::select_all(tokens.iter().map(|token| Box::pin(token.cancelled()))).await;
            sleep(ms(1)).await;
            assert!(tokens.iter().all(tokio_util::sync::CancellationToken::is_cancelled), "{is_deleted}");
            assert_contained(&["renewal"]);
        });
    }
}

#[test]
fn cleanup_panic_stops_no_other_release() {
    Rig::run(async |rig| {
        let (names, mut guards): (Vec<_>, _) = ((0..200).map(|n| format!("a{n}")).collect(), Vec::new());
        for name in &names {
            guards.push(rig.hold(name, LEASE).await);
        }
        rig.plan("release", [Pass, Fault::Panic]);
        drop(guards);
        timeout(SHORT, rig.client.close_within(LEASE)).await.expect("all releases should finish");
        assert_contained(&["cleanup"]);
        assert_eq!(names.iter().filter(|name| rig.exists(name)).count(), 1);
    });
}

#[test]
fn recheck_is_repeated_after_a_panic() {
    Rig::run(async |rig| {
        rig.dead_holder(SECOND).await;
        let waiter = rig.queue(&rig.lock).await;
        rig.plan("wait", [Fault::Panic]);
        assert!(ends_within(SECOND * 3, waiter).await.unwrap().is_held());
        assert_contained(&["recheck"]);
    });
}

#[test]
fn push_panic_does_not_affect_later_pushes() {
    Rig::run(async |rig| {
        let holder = rig.holder(LEASE).await;
        let waiter = rig.queue(&rig.lock).await;
        Trace::current().panic_at("fencing counter is invalid");
        rig.push("c", "a", 1, LEASE);
        release(holder).await;
        assert!(ends_within(ms(10), waiter).await.unwrap().is_held());
        assert_contained(&["push"]);
    });
}

/// The subscriber panics when the second lock is acquired, at which point the first has no guard yet.
#[test]
fn multi_lock_keeps_nothing_after_a_subscriber_panic() {
    Rig::run(async |rig| {
        Trace::current().panic_at(r#"acquired lock="b""#);
        let all = rig.client.all(["a", "b"]).unwrap();
        assert!(AssertUnwindSafe(all.no_wait().acquire()).catch_unwind().await.is_err());
        sleep(SHORT).await;
        assert!(!rig.exists("a") && !rig.exists("b"));
    });
}

/// The client's tasks are paused, so the drop is the first to notice that a hold has expired.
#[test]
fn dropped_run_spawned_contains_a_subscriber_panic_at_a_loss() {
    for (own_lease, outer_lease) in [(SECOND, LEASE), (LEASE, SECOND)] {
        Rig::run(async |rig| {
            let outer = rig.hold("outer", outer_lease).await;
            let lock = rig.lock.renewed(own_lease).unwrap();
            let mut call = Box::pin(outer.scope(lock.run_spawned(|_| sleep(LEASE))));
            assert!(timeout(SHORT, &mut call).await.is_err());
            let drop_call = async {
                sleep(SECOND * 2).await;
                Trace::current().panic_at("lock lost");
                drop(call);
                assert_contained(&["drop"]);
            };
            join!(rig.process.pause_for(SECOND * 3), drop_call);
        });
    }
}

#[test]
fn subscriber_panic_while_logging_a_panic_is_contained() {
    Rig::run(async |_| {
        Trace::current().panic_at("a background task panicked");
        assert!(contain::<()>("test", || panic!("injected panic")).is_none());
        assert_contained(&["test"]);
    });
}
