//! Servers that refuse logins, are loading their data, or are full.

use super::*;

fn lock_out(f: &Fixture, server: usize) {
    f.refuse_logins(server, true);
    f.world.network().close_connections(server);
}

/// The third connection is the push connection.
#[test]
fn sleeping_waiter_is_denied_and_leaves_the_queue_later() {
    for closed in [2, 3] {
        Fixture::run(Standalone, async |f| {
            let _guard = hold(&f.rival().await).await;
            let lock = f.lock(LONG).await;
            let waiter = f.queue(&lock).await;
            f.refuse_logins(0, true);
            f.reset(&f.connections()[..closed]);
            assert_fails(ends_within(SECOND * 3, waiter).await, Denied, "WRONGPASS");
            assert!(f.has(0, "{a}:queue"));
            f.refuse_logins(0, false);
            sleep(SECOND * 3).await;
            assert_eq!(f.deployment.leftovers(&["a"]), ["a"]);
        });
    }
}

#[test]
fn hold_is_at_risk_and_recovers() {
    for fault in ["login", "loading", "down"] {
        Fixture::run(Standalone, async |f| {
            let guard = hold(&f.lock(LEASE).await).await;
            let data = f.server(0, |server| server.snapshot());
            match fault {
                "login" => lock_out(&f, 0),
                "loading" => f.server(0, |server| server.set_loading(true)),
                _ => f.kill(0),
            }
            sleep(LEASE / 2).await;
            assert!(guard.state().is_at_risk() && guard.is_held(), "{fault}");
            match fault {
                "login" => f.refuse_logins(0, false),
                "loading" => f.server(0, |server| server.set_loading(false)),
                _ => f.deployment.start_again(0, Some(data)),
            }
            sleep(SECOND * 3).await;
            assert_eq!(guard.state(), HoldState::Safe, "{fault}");
            release(guard).await;
        });
    }
}

#[test]
fn background_release_outlasts_the_refusal() {
    Fixture::run(Standalone, async |f| {
        let lock = f.lock(LONG).await;
        let guard = hold(&lock).await;
        lock_out(&f, 0);
        drop(guard);
        sleep(SECOND * 10).await;
        assert_fails(lock.inspect().await, Denied, "WRONGPASS");
        assert!(f.has(0, "a"));
        f.refuse_logins(0, false);
        f.assert_clean_after(SECOND * 3).await;
    });
}

#[test]
fn a_loading_server_fails_a_try_and_delays_a_wait() {
    Fixture::run(Standalone, async |mut f| {
        let lock = f.lock(LONG).await;
        f.deployment.restart(0, SECOND, true).await;
        f.server(0, |server| server.set_loading(true));
        let mut waiter = f.queue(&lock).await;
        assert_pending(SECOND * 10, &mut waiter).await;
        let error = assert_fails(lock.no_wait().acquire().await, Unavailable, "LOADING");
        assert!(!error.may_have_changed_server());
        f.server(0, |server| server.set_loading(false));
        release(ends_within(SECOND * 6, waiter).await.unwrap()).await;
    });
}

#[test]
fn quorum_is_denied_only_by_a_majority() {
    Fixture::run(Quorum(3), async |f| {
        let lock = f.quorum_lock(LONG).await;
        lock_out(&f, 0);
        release(within(SECOND * 2, lock.acquire()).await.unwrap()).await;
        lock_out(&f, 1);
        assert_fails(within(SECOND * 3, lock.acquire()).await, Denied, "WRONGPASS");
    });
}

/// The first server has the queue. A refused login affects only the push connection.
#[test]
fn quorum_tolerates_one_refusing_server() {
    for (fault, nth) in ["full", "loading", "login"].into_iter().flat_map(|fault| [(fault, 0), (fault, 2)]) {
        Fixture::run(Quorum(3), async |f| {
            let lock = f.quorum_lock(LONG).await;
            let guard = hold(&f.quorum_lock(LONG).await).await;
            f.server(nth, |server| server.set_full(fault == "full"));
            f.server(nth, |server| server.set_loading(fault == "loading"));
            f.refuse_logins(nth, fault == "login");
            let mut waiter = f.queue(&lock).await;
            assert_pending(SECOND, &mut waiter).await;
            release(guard).await;
            release(ends_within(SECOND * 3, waiter).await.unwrap()).await;
            release(within(SECOND, lock.acquire()).await.unwrap()).await;
        });
    }
}

#[test]
fn a_quorum_is_ready_while_a_majority_accepts_writes() {
    Fixture::run(Quorum(3), async |f| {
        let client = f.quorum(LONG, Duration::ZERO).await;
        f.server(0, |server| server.set_full(true));
        assert!(client.health().await.is_ready());
        f.server(1, |server| server.set_full(true));
        let health = client.health().await;
        assert!(health.is_reachable() && !health.is_ready() && health.to_string().contains("OOM"));
        assert_fails(client.lock("a").unwrap().acquire().await, ErrorKind::ServerFull, "OOM");
    });
}

#[test]
fn waits_for_a_late_release_when_another_server_is_out_of_memory() {
    Fixture::run(Quorum(3), async |f| {
        let guard = hold(&f.quorum_lock(LONG).await).await;
        f.server(2, |server| server.set_full(true));
        let waiter = f.queue(&f.quorum_lock(LONG).await).await;
        let owner = guard.owner_id();
        f.world.network().machines[1].request_delay = MOMENT * 2;
        join!(release(guard), async {
            sleep(ms(1)).await;
            f.world.network().machines[1].request_delay = Duration::ZERO;
            sleep(MOMENT).await;
            assert!(f.has_vote(1, &owner) && waiter.is_empty());
        });
        release(ends_within(SECOND * 3, waiter).await.unwrap()).await;
    });
}

#[test]
fn wasted_grants_make_a_lock_hot_but_only_dropped_calls_get_advice() {
    for are_dropped in [false, true] {
        Fixture::run(Standalone, async |f| {
            let lock = f.lock(LONG).await.confirm_first();
            let guard = hold(&f.rival().await).await;
            let fault = if are_dropped { Fault::Ignore } else { Fault::Fail("NOPERM no claims") };
            f.tap().plans.push(("claim", Box::new(std::iter::repeat(fault))));
            // Each call ends while it claims its grant.
            let calls = (2..5).map(|moments| timeout(MOMENT * moments, lock.acquire()));
            let hand_over = async {
                sleep(MOMENT).await;
                release(guard).await;
            };
            join!(biased; join_all(calls), hand_over);
            sleep(MOMENT).await;
            let warnings = ["the lock is hot", "`max_wait`"].map(|text| Trace::current().count(text));
            assert_eq!(warnings, [1, usize::from(are_dropped)]);
        });
    }
}
