//! Calls that are cancelled, time out or are repeated while their request or reply is in flight.

use super::*;

/// Resets every connection on which the rig's client sends a request during `duration`.
async fn lose_requests_for(rig: &Rig, duration: Duration) {
    rig.world.network().on_request(rig.process.host, |_| Some(RequestFault::Lost));
    sleep(duration).await;
    rig.world.network().on_request(rig.process.host, |_| None);
}

/// The request arrives before its cleanup on the same connection, or after it through a proxy.
#[test]
fn cancel_while_the_request_is_delayed() {
    for fault in [RequestFault::Delayed(SHORT), RequestFault::ResetAndDelayed(SHORT)] {
        Rig::run(async |rig| {
            for lock in [rig.lock.clone(), rig.lock.no_wait(), rig.lock.max_wait(LEASE)] {
                let mut fault = Some(fault);
                rig.world.network().on_request(rig.process.host, move |_| fault.take());
                timeout(ms(1), lock.acquire()).await.unwrap_err();
                sleep(SECOND).await;
                assert_clean(&rig);
                release(hold(&lock).await).await;
            }
        });
    }
}

#[test]
fn cancel_while_the_reply_is_delayed() {
    Rig::run(async |rig| {
        rig.plan("acquire", repeat(DelayReply(SECOND)));
        for lock in [rig.lock.clone(), rig.lock.no_wait(), rig.lock.max_wait(LEASE)] {
            timeout(SHORT, lock.acquire()).await.unwrap_err();
            assert!(rig.exists("a"));
            sleep(PROMPT).await;
            assert_clean(&rig);
        }
    });
}

#[test]
fn timed_out_acquire_is_undone() {
    for limit in [Duration::ZERO, SHORT] {
        Rig::run(async |rig| {
            rig.plan("acquire", repeat(DelayReply(LEASE)));
            let error = rig.lock.max_wait(limit).acquire().await.unwrap_err();
            assert_eq!((error.kind(), error.may_have_changed_server()), (ErrorKind::TimedOut, true));
            assert!(error.to_string().ends_with("; no work has started under this lock"), "{error}");
            lose_requests_for(&rig, SECOND * 10).await;
            assert!(rig.exists("a"));
            // The cleanup keeps repeating, and must not touch the next hold.
            rig.plan("release", repeat(LoseReply));
            sleep(SECOND * 2).await;
            let next = rig.holder(LEASE).await;
            sleep(SECOND * 2).await;
            release(next).await;
        });
    }
}

/// No lease expires a queue entry, so the cleanup must continue for as long as the outage lasts.
#[test]
fn cancelled_waiter_leaves_the_queue_after_a_long_outage() {
    Rig::run(async |rig| {
        let _holder = rig.holder(LEASE).await;
        drop(rig.queue(&rig.lock.clone().renewed(SHORT).unwrap()).await);
        lose_requests_for(&rig, SECOND * 10).await;
        assert!(rig.exists(&rig.queue_key()));
        sleep(SECOND * 2).await;
        assert!(!rig.exists(&rig.queue_key()));
    });
}

#[test]
fn cancelled_release_finishes_in_the_background() {
    for fault in [Ignore, DelayReply(SECOND)] {
        Rig::run(async |rig| {
            let guard = hold(&rig.lock).await;
            let owner = guard.owner();
            let held = guard.held();
            rig.plan("release", [fault.clone()]);
            timeout(SHORT, guard.release()).await.unwrap_err();
            assert!(!held.is_held());
            assert_eq!(rig.lock.acquire_as(&owner).unwrap_err().kind(), ErrorKind::Invalid);
            lose_requests_for(&rig, SECOND * 10).await;
            sleep(SECOND * 2).await;
            assert_clean(&rig);
            assert_eq!(held.state(), HoldState::Released);
        });
    }
}

#[test]
fn cancelled_confirm_does_not_stop_renewals() {
    for fault in [Ignore, DelayReply(SECOND)] {
        Rig::run(async |rig| {
            let guard = rig.hold("a", SECOND).await;
            rig.plan("renew", [fault.clone()]);
            timeout(PROMPT, guard.confirm()).await.unwrap_err();
            sleep(SECOND * 3).await;
            release(guard).await;
        });
    }
}

/// Only the reply to the release tells a waiter of the same client about its grant.
#[test]
fn retried_release_admits_a_waiter_of_the_same_client() {
    for fault in [RequestFault::Lost, RequestFault::ReplyLost] {
        Rig::run(async |rig| {
            let guard = hold(&rig.lock).await;
            let waiter = rig.queue(&rig.lock).await;
            let mut fault = Some(fault);
            rig.world.network().on_request(rig.process.host, move |_| fault.take());
            release(guard).await;
            assert_eq!(rig.count("release"), 2);
            serve(PROMPT, [waiter]).await;
            assert_clean(&rig);
        });
    }
}

#[test]
fn release_in_flight_admits_no_waiter() {
    Rig::run(async |rig| {
        let guard = hold(&rig.lock).await;
        let mut waiter = rig.queue(&rig.lock).await;
        rig.plan("release", [DelayRequest(SECOND)]);
        join!(biased; release(guard), timeout(SECOND, &mut waiter)).1.unwrap_err();
        serve(PROMPT, [waiter]).await;
    });
}

#[test]
fn lost_release_reply_is_not_reported_as_a_loss() {
    for successors in [0, 1] {
        Rig::run(async |rig| {
            let guard = hold(&rig.lock).await;
            let held = guard.held();
            let other = other_lock(&rig).await;
            rig.plan("release", [DelayReply(LEASE)]);
            let (outcome, next) = join!(biased; guard.release(), async {
            sleep(SHORT).await;
            queue_up(&rig, &[other], successors).await
            });
            assert!(matches!(outcome, Ok(Outcome::Released | Outcome::Unknown)), "{outcome:?}");
            assert_eq!((held.state(), rig.count("release")), (HoldState::Released, 2));
            serve(PROMPT, next).await;
            assert_clean(&rig);
        });
    }
}

/// With this many holders, the reply to the retry does not list the client's grants.
#[test]
fn grant_in_a_lost_release_reply_is_found_before_it_expires() {
    Rig::run(async |rig| {
        let semaphore = rig.client.semaphore("pool", 100).unwrap();
        let mut permits = Vec::new();
        for _ in 0..100 {
            permits.push(semaphore.acquire().await.unwrap());
        }
        let waiter = async {
            let permit = semaphore.acquire().await.unwrap();
            (Instant::now(), permit)
        };
        let release = async {
            sleep(ms(500)).await;
            rig.plan("release", [DelayReply(LEASE)]);
            let _unknown = permits.pop().unwrap().release().await.unwrap();
            Instant::now()
        };
        let ((acquired_at, _permit), released_at) = join!(waiter, release);
        assert_eq!(rig.count("release"), 2);
        assert!(acquired_at < released_at + ms(100), "{:?}", acquired_at - released_at);
    });
}

/// The retry finds no hold, which does not prove that the server is unchanged.
#[test]
fn force_release_with_a_lost_reply_reports_a_possible_change() {
    Rig::run(async |rig| {
        let _holder = rig.holder(LEASE).await;
        let seen = rig.lock.inspect().await.unwrap();
        let mut fault = Some(RequestFault::ReplyLost);
        rig.world.network().on_request(rig.process.host, move |_| fault.take());
        assert!(rig.lock.force_release(&seen).await.unwrap_err().may_have_changed_server());
        assert_clean(&rig);
    });
}

/// A renewal is sent just before or after the release, and either may reach the server first.
#[test]
fn releases_racing_with_renewals_report_no_false_loss() {
    for (request, fault) in
        [("renew", DelayRequest(ms(5))), ("renew", DelayReply(ms(5))), ("release", DelayReply(ms(5)))]
    {
        Rig::run(async |rig| {
            rig.plan(request, repeat(fault.clone()));
            let mut renewed = 0;
            for age in 170..210 {
                let guard = rig.hold("a", ms(600)).await;
                let held = guard.held();
                sleep(ms(age)).await;
                release(guard).await;
                sleep(PROMPT).await;
                assert_eq!(held.state(), HoldState::Released);
                renewed += rig.count("renew");
            }
            assert!((1..40).contains(&renewed), "{renewed} of 40 holds were renewed");
        });
    }
}

/// The reply takes up to one and a half of the shortest lease.
#[test]
fn late_reply_never_yields_an_expired_guard() {
    for with_lease in [Lock::fixed, Lock::renewed] {
        Rig::run(async |rig| {
            let lock = with_lease(rig.lock.clone(), ms(200)).unwrap();
            for lock in [lock.no_wait(), lock] {
                for delay in (0..=300).step_by(25) {
                    rig.plan("acquire", [DelayReply(ms(delay))]);
                    let guard = lock.acquire().await.unwrap();
                    assert!((ms(1)..ms(200)).contains(&guard.remaining()), "{delay} ms: {guard:?}");
                    release(guard).await;
                    assert_clean(&rig);
                }
            }
        });
    }
}
