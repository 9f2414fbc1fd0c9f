//! An unreachable server causes errors that describe the call, and the client works again afterwards.

use super::*;
use crate::{Error, Phase};

const ADDRESS: &str = "redis-0a:6379";

#[track_caller]
fn assert_timed_out<T>(result: Result<T, Error>, phase: Phase) -> Error {
    let error = assert_fails(result, TimedOut, ADDRESS);
    assert_eq!((error.phase(), error.address()), (Some(phase), Some(ADDRESS)));
    assert!((MOMENT..SECOND).contains(&error.elapsed().unwrap()), "{error:?}");
    let is_acquisition = matches!(phase, Phase::Subscribe | Phase::Acquire | Phase::Wait);
    let outcome = if is_acquisition { "no work has started" } else { "may have been applied" };
    assert_eq!(error.to_string().contains(outcome), error.may_have_changed_server());
    error
}

#[test]
fn a_connect_that_timed_out_is_not_retried() {
    Fixture::run(Standalone, async |f| {
        f.freeze(0..1, true);
        let result = f.builder().connect_timeout(MOMENT).connect_in(f.process.environment(true)).await;
        assert!(!assert_timed_out(result, Phase::Connect).may_have_changed_server());
        f.take_attempts();
        sleep(LEASE).await;
        assert_eq!((f.take_attempts(), f.connections().len()), (0, 0));
    });
}

#[test]
fn every_call_into_a_black_hole_fails_with_its_phase() {
    Fixture::run(Standalone, async |f| {
        let client = f.connect(f.builder().command_timeout(MOMENT)).await;
        let lock = client.lock("a").unwrap();
        let guard = hold(&client.lock("b").unwrap()).await;
        f.freeze(0..1, true);
        let (tried, inspected) = join!(async { lock.no_wait().acquire().await }, lock.inspect());
        let error = assert_timed_out(tried, Phase::Acquire);
        assert_eq!((error.may_have_changed_server(), error.lock()), (true, Some("a")));
        assert!(!assert_timed_out(inspected, Phase::Inspect).may_have_changed_server());
        assert_timed_out(guard.confirm().await, Phase::Renew);
        assert_timed_out(guard.extend_to(LONG).await, Phase::Renew);
        assert!(guard.is_held());
        assert_eq!(guard.release().await.unwrap(), Outcome::Unknown);
        // The server now runs the acquisition, and the client undoes it.
        f.freeze(0..1, false);
        f.assert_clean_after(SECOND * 2).await;
        release(hold(&lock).await).await;
    });
}

#[test]
fn bounded_wait_ends_in_time_in_any_server_state() {
    Fixture::run(Standalone, async |f| {
        let _guard = hold(&f.rival().await).await;
        let lock = f.lock(LEASE).await.max_wait(ms(500));
        for state in ["healthy", "frozen", "dead"] {
            f.freeze(0..1, state == "frozen");
            if state == "dead" {
                f.kill(0);
            }
            let started = Instant::now();
            let error = lock.acquire().await.unwrap_err();
            let kinds: &[_] = if state == "healthy" { &[Busy] } else { &[TimedOut, Unavailable] };
            assert!(
                kinds.contains(&error.kind()) && (state == "healthy" || error.phase().is_some()),
                "{error}"
            );
            assert!((ms(500)..ms(1_600)).contains(&started.elapsed()), "{:?}", started.elapsed());
        }
    });
}

#[test]
fn long_command_timeout_is_honoured() {
    Fixture::run(Standalone, async |f| {
        let lock = f.connect(f.builder().command_timeout(SECOND * 20).lease(LONG)).await.lock("a").unwrap();
        f.world.network().machines[0].request_delay = SECOND * 19;
        assert!(hold(&lock).await.is_held());
        assert_eq!(f.tap().count("try"), 1);
    });
}

/// Cleaning up writes a tombstone, and a long outage would pile them up.
#[test]
fn cancelling_during_an_outage_leaves_nothing_to_clean_up() {
    Fixture::run(Standalone, async |f| {
        let client = f.connect(f.builder()).await;
        f.kill(0);
        sleep(MOMENT).await;
        assert_pending(MOMENT, client.lock("a").unwrap().acquire()).await;
        assert_pending(MOMENT, client.all(["a", "b"]).unwrap().acquire()).await;
        f.deployment.start_again(0, None);
        sleep(LEASE).await;
        assert_eq!(["release", "withdraw"].map(|call| f.tap().count(call)), [0, 0]);
    });
}

#[test]
fn idle_connections_are_reopened() {
    Fixture::run(Standalone, async |f| {
        let lock = f.lock(LEASE).await;
        for pause in [MOMENT, Duration::ZERO].repeat(5) {
            f.take_attempts();
            f.reset(&f.connections());
            sleep(pause).await;
            assert!(pause.is_zero() || f.take_attempts() == 2);
            release(hold(&lock).await).await;
            sleep(SECOND).await;
        }
    });
}

#[test]
fn waiter_keeps_its_position_across_a_disconnect() {
    Fixture::run(Standalone, async |f| {
        let guard = hold(&f.rival().await).await;
        let first = f.queue(&f.lock(LONG).await).await;
        let connections = f.connections();
        let second = f.queue(&f.lock(LONG).await).await;
        f.reset(&connections);
        sleep(SECOND).await;
        release(guard).await;
        for waiter in [first, second] {
            release(ends_within(ms(10), waiter).await.unwrap()).await;
        }
    });
}

/// With a stale run ID, every grant would have to be claimed before use.
#[test]
fn restart_without_data_ends_the_hold() {
    Fixture::run(Standalone, async |f| {
        let lock = f.lock(LEASE).await;
        let run_id = || lock.driver.context.backend.status(&lock.spec.keys).run_id.unwrap();
        let guard = hold(&lock).await;
        let old_run_id = run_id();
        f.kill(0);
        let mut waiter = f.queue(&lock).await;
        assert_pending(SECOND * 10, &mut waiter).await;
        f.deployment.start_again(0, None);
        assert!(matches!(within(SECOND * 3, guard.lost()).await, LostReason::Gone | LostReason::Taken));
        let next = ends_within(SECOND * 5, waiter).await.unwrap();
        assert!(next.token() > guard.token() && run_id() != old_run_id);
        sleep(LEASE * 3).await;
        release(next).await;
    });
}

#[test]
fn health_reports_an_outage_the_holds_at_risk_and_the_recovery() {
    Fixture::run(Standalone, async |f| {
        let client = f.connect(f.builder()).await;
        let guard = hold(&client.lock("a").unwrap()).await;
        // The connections stay open, so only a request can reveal the outage.
        f.freeze(0..1, true);
        let health = client.health().await;
        assert!(!health.is_reachable() && !health.is_ready() && !health.is_push_working(), "{health}");
        assert!(health.error().unwrap().to_string().contains(ADDRESS), "{health}");
        sleep(LEASE / 2).await;
        assert_eq!(client.health().await.holds_at_risk(), 1);
        f.freeze(0..1, false);
        sleep(SECOND * 3).await;
        assert!(client.health().await.is_ready() && guard.is_held());
    });
}

#[test]
fn lazy_client_becomes_ready_when_the_server_appears() {
    Fixture::run(Standalone, async |f| {
        f.kill(0);
        let client = f.builder().connect_lazy_in(f.process.environment(true)).unwrap();
        assert!(!client.health().await.is_reachable());
        f.deployment.start_again(0, None);
        sleep(SECOND * 2).await;
        assert!(client.health().await.is_ready());
    });
}

#[test]
fn a_backend_closes_without_its_server_and_then_fails_at_once() {
    Fixture::run(Standalone, async |f| {
        let lock = f.lock(LEASE).await;
        let backend = &lock.driver.context.backend;
        let keys = &lock.spec.keys;
        f.freeze(0..1, true);
        within(SECOND * 3, async { join!(backend.inspect(keys, LONG), backend.close(LEASE)) })
            .await
            .0
            .unwrap_err();
        let error = within(ms(1), backend.inspect(keys, LONG)).await.unwrap_err();
        assert_eq!(error.kind, crate::backend::api::BackendErrorKind::Closed);
    });
}

#[test]
fn an_outage_logs_a_few_warnings_for_holds_at_risk_and_one_for_each_loss() {
    for (holds, last_warning) in [(1, "holds=1 "), (300, "holds=192 ")] {
        Fixture::run(Cluster, async |f| {
            // These names cannot share a batch.
            let client = f.connect(f.builder().lease(SECOND * 6)).await;
            let locks: Vec<_> = (0..holds).map(|n| client.lock(&format!("job {n}")).unwrap()).collect();
            let guards = join_all(locks.iter().map(hold)).await;
            f.freeze(f.deployment.machines(), true);
            join_all(guards.iter().map(|guard| guard.lost())).await;
            let trace = Trace::current();
            let warnings = trace.count("the hold is at risk lock=\"job ");
            assert!((1..=6).contains(&warnings), "{warnings} warnings");
            assert_eq!((trace.count(last_warning), trace.count("lock lost lock=\"job ")), (1, holds));
        });
    }
}
