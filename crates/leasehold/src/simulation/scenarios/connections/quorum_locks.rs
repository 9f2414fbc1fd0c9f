//! Which votes count, and how a quorum client restores and removes them. The first server has the queue.

use super::*;
use crate::Evicted;

#[test]
fn twenty_contenders_are_served_in_arrival_order() {
    Fixture::run(Quorum(3), async |f| {
        let locks = join_all((0..4).map(|_| f.quorum_lock(LEASE))).await;
        let mut guard = hold(&locks[0]).await;
        let mut waiters = Vec::new();
        // The first wait of each client also tries the lock.
        join_all(locks.iter().map(|lock| assert_pending(MOMENT, lock.acquire()))).await;
        sleep(SECOND * 2).await;
        f.tap().log.clear();
        // The tap sends the scripts that it knows with `EVAL`.
        let (sender, untapped) = std::sync::mpsc::channel();
        f.world.network().on_request(f.process.host, move |command| {
            let _ = sender.send(usize::from(command == b"EVALSHA"));
            None
        });
        for lock in locks.iter().cycle().take(20) {
            waiters.push(f.queue(lock).await);
        }
        for waiter in waiters {
            release(guard).await;
            guard = ends_within(MOMENT, waiter).await.unwrap();
        }
        // A hand-over takes an enqueue, a claim, a vote and a release per server, and often raises a token.
        let tap = f.tap();
        assert!(
            tap.count("claim") == 20 && tap.log.len() + untapped.try_iter().sum::<usize>() <= 200,
            "{:?}",
            tap.log
        );
    });
}

#[test]
fn lock_works_while_a_minority_is_down() {
    Fixture::run(Quorum(5), async |f| {
        let guard = hold(&f.quorum_lock(SECOND * 2).await).await;
        let waiter = f.queue(&f.quorum_lock(SECOND * 2).await).await;
        f.kill(0);
        f.freeze(3..4, true);
        sleep(SECOND * 4).await;
        release(guard).await;
        release(ends_within(SECOND * 2, waiter).await.unwrap()).await;
        f.freeze(3..4, false);
        f.deployment.start_again(0, None);
        f.assert_clean_after(SECOND * 5).await;
    });
}

#[test]
fn errors_count_the_servers_when_the_majority_is_down() {
    Fixture::run(Quorum(5), async |f| {
        let client = f.quorum(SECOND * 3, Duration::ZERO).await;
        let lock = client.lock("a").unwrap();
        let guard = hold(&lock).await;
        // Two servers fail first, so that later requests skip them.
        (2..4).for_each(|server| f.kill(server));
        assert!(lock.inspect().await.is_ok() && client.health().await.is_ready());
        f.kill(4);
        assert_eq!(within(SECOND * 3, guard.lost()).await, LostReason::Unreachable);
        assert!(!client.health().await.is_reachable());
        let expected = "3 of 5 servers are unreachable (redis-2a:6379, redis-3a:6379, redis-4a:6379), and 3";
        assert_fails(lock.no_wait().acquire().await, Unavailable, expected);
        assert!(lock.max_wait(SECOND * 3).acquire().await.unwrap_err().to_string().contains(expected));
        assert_fails(lock.inspect().await, Unavailable, expected);
    });
}

/// A frozen server runs the requests when it resumes.
#[test]
fn cancelled_acquisitions_are_cleaned_up_on_every_server() {
    for (frozen, is_held) in [(0, true), (0, false), (1, false), (2, false)] {
        Fixture::run(Quorum(3), async |f| {
            let lock = f.quorum_lock(LONG).await;
            let guard = if is_held { Some(hold(&f.quorum_lock(LONG).await).await) } else { None };
            f.freeze(0..frozen, true);
            assert_eq!(lock.no_wait().acquire().await.is_ok(), frozen < 2 && !is_held);
            drop(lock.max_wait(SECOND).acquire().await);
            for limit in [0, 1, 2, 3, 5, 50, 450] {
                drop(timeout(ms(limit), lock.acquire()).await);
            }
            drop(guard);
            f.freeze(0..frozen, false);
            f.assert_clean_after(SECOND * 3).await;
        });
    }
}

#[test]
fn hold_survives_a_rolling_restart() {
    Fixture::run(Quorum(3), async |mut f| {
        let guard = hold(&f.quorum_lock(LEASE).await).await;
        let token = guard.token();
        for server in 0..3 {
            f.deployment.restart(server, MOMENT, false).await;
            sleep(LEASE).await;
            assert!(f.has_vote(server, &guard.owner_id()));
        }
        assert_eq!(guard.token(), token);
        assert_fails(f.quorum_lock(LEASE).await.no_wait().acquire().await, Busy, "");
        release(guard).await;
        f.assert_clean_after(MOMENT).await;
    });
}

/// The waiter's first attempt ends once two servers report busy, without the third's reply.
#[test]
fn waiter_gets_the_vote_of_a_server_that_was_slow() {
    Fixture::run(Quorum(3), async |f| {
        let guard = hold(&f.quorum_lock(LONG).await).await;
        let lock = f.quorum_lock(LONG).await;
        f.freeze(2..3, true);
        let waiter = f.queue(&lock).await;
        sleep(SECOND).await;
        f.freeze(2..3, false);
        release(guard).await;
        let next = ends_within(SECOND * 2, waiter).await.unwrap();
        for _ in 0..2 {
            next.confirm().await.unwrap();
            sleep(MOMENT).await;
        }
        assert!(f.has_vote(2, &next.owner_id()));
    });
}

/// The holder may still rely on the lease that it was given.
#[test]
fn lost_hold_keeps_its_remaining_votes_until_they_expire() {
    Fixture::run(Quorum(3), async |f| {
        let lock = f.quorum_lock(LEASE).await;
        let guard = hold(&lock).await;
        f.admin(1..3, &["FLUSHALL"]);
        guard.confirm().await.unwrap_err();
        let owner = guard.owner_id();
        assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Gone));
        sleep(LEASE / 2).await;
        assert!(f.has_vote(0, &owner));
    });
}

#[test]
fn dropped_client_cleans_up_on_a_slow_server() {
    Fixture::run(Quorum(3), async |mut f| {
        // Without the tap, the release needs a second request to load its script.
        f.process.tap = None;
        let guard = hold(&f.quorum_lock(LONG).await).await;
        f.freeze(2..3, true);
        release(guard).await;
        sleep(MOMENT).await;
        assert!(f.has(2, "a"));
        f.freeze(2..3, false);
        f.assert_clean_after(SECOND).await;
    });
}

#[test]
fn tokens_increase_across_different_majorities() {
    Fixture::run(Quorum(3), async |f| {
        f.admin(0..1, &["SET", "{a}:fence", "2000000000000000"]);
        let lock = f.quorum_lock(LEASE).await;
        let first = hold(&lock).await.token();
        assert!(first.sequence() > 2_000_000_000_000_000);
        f.kill(0);
        assert!(lock.acquire().await.unwrap().token() > first);
    });
}

/// The holder has the first two votes. If the first server voted again, it would form a majority with the third.
#[test]
fn server_that_lost_its_data_does_not_vote() {
    for restarts in [false, true] {
        Fixture::run(Quorum(3), async |mut f| {
            let lock = f.quorum(LEASE, LEASE).await.lock("a").unwrap().fixed(LEASE).unwrap();
            let guard = lock.acquire().await.unwrap();
            sleep(MOMENT).await;
            f.admin(2..3, &["DEL", "a"]);
            if restarts {
                f.deployment.restart(0, MOMENT, false).await;
            } else {
                f.admin(0..1, &["FLUSHALL"]);
            }
            let rival = f.quorum(LEASE, LEASE).await.lock("a").unwrap();
            let mut waiter = f.queue(&rival).await;
            assert_pending(guard.remaining(), &mut waiter).await;
            release(ends_within(LEASE, waiter).await.unwrap()).await;
        });
    }
}

#[test]
fn forced_release_needs_a_majority() {
    Fixture::run(Quorum(3), async |mut f| {
        // Without the tap, the frozen servers lack the script and so never run the request.
        f.process.tap = None;
        let guard = hold(&f.quorum_lock(LONG).await).await;
        let lock = f.quorum_lock(LONG).await;
        let seen = lock.inspect().await.unwrap();
        f.freeze(1..3, true);
        assert!(lock.force_release(&seen).await.unwrap_err().to_string().contains("of 3 servers"));
        f.freeze(1..3, false);
        guard.confirm().await.unwrap();
        assert_eq!(lock.force_release(&seen).await.unwrap(), Evicted::Freed);
        guard.confirm().await.unwrap_err();
        assert_eq!(guard.state(), HoldState::Lost(LostReason::Gone));
    });
}

/// The first server's reply contains the grant, and arrives last.
#[test]
fn waiter_that_forces_a_release_acquires_immediately() {
    Fixture::run(Quorum(3), async |f| {
        let _guard = hold(&f.quorum_lock(LONG).await).await;
        let lock = f.quorum_lock(LONG).await;
        let waiter = f.queue(&lock).await;
        f.world.network().machines[0].request_delay = ms(10);
        assert_eq!(lock.force_release(&lock.inspect().await.unwrap()).await.unwrap(), Evicted::Freed);
        release(ends_within(MOMENT, waiter).await.unwrap()).await;
    });
}

#[test]
fn watch_follows_a_quorum_lock_through_the_loss_of_a_minority() {
    Fixture::run(Quorum(3), async |f| {
        let mut watch = f.quorum_lock(LEASE).await.watch();
        let mut next_owner = async || {
            let seen = within(LEASE, watch.next()).await.unwrap().unwrap();
            seen.held().map(|hold| hold.holder().owner().to_owned())
        };
        assert_eq!(next_owner().await, None);
        let guard = hold(&f.quorum_lock(SECOND * 6).await).await;
        assert_eq!(next_owner().await, Some(guard.owner_id()));
        f.kill(2);
        release(guard).await;
        assert_eq!(next_owner().await, None);
    });
}

/// The release is sent immediately, so a repair vote may arrive after it.
#[test]
fn repair_vote_does_not_outlive_the_hold() {
    Fixture::run(Quorum(3), async |f| {
        f.world.network().latency = 1..=5;
        let lock = f.quorum_lock(LONG).await;
        for (server, renewals) in (0..9).map(|case| (case / 3, case % 3)) {
            let guard = hold(&lock).await;
            sleep(MOMENT).await;
            f.admin(server..server + 1, &["FLUSHALL"]);
            // The vote then needs a second request.
            f.admin(server..server + 1, &["SCRIPT", "FLUSH"]);
            for _ in 0..renewals {
                guard.confirm().await.unwrap();
            }
            release(guard).await;
            f.assert_clean_after(SECOND).await;
        }
    });
}
