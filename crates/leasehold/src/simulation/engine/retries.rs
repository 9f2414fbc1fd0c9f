//! How often a request is repeated after a failure or a late reply.

use super::*;
use crate::Error;

/// Runs each operation that retries, with `faults` for its requests. Checks the number of requests and the error.
fn fail_each_operation(faults: &[Fault; 3], attempts: usize, check: fn(&Error) -> bool) {
    for request in ["try", "acquire_all", "change", "adopt", "raise", "renew"] {
        Rig::run(async |rig| {
            let guard = rig.hold("c", LEASE).await;
            let hand_off = rig.hold("a", LEASE).await.hand_off().unwrap();
            rig.plan(request, faults.clone());
            let error = match request {
                "try" => rig.lock.no_wait().acquire().await.unwrap_err(),
                "acquire_all" => rig.client.all(["a", "b"]).unwrap().no_wait().acquire().await.unwrap_err(),
                "change" => rig.client.semaphore("b", 1).unwrap().resize(2).await.unwrap_err(),
                // An adoption that may have run is retried until its lease has passed.
                "adopt" => rig
                    .lock
                    .clone()
                    .with(|spec| spec.uncapped_lease = ms(1))
                    .adopt(&hand_off)
                    .await
                    .unwrap_err(),
                "raise" => crate::engine::reissue(&guard.driver.context, &guard.record, 9).await.unwrap_err(),
                _ => guard.confirm().await.unwrap_err(),
            };
            assert_eq!(rig.count(request), attempts, "{request}");
            assert!(check(&error), "{request}: {error:?}");
            assert!(request != "renew" || error.phase() == Some(Phase::Renew), "{error:?}");
        });
    }
}

#[test]
fn only_temporary_failures_are_attempted_three_times() {
    fail_each_operation(&[RESET; 3], 3, |error| error.kind() == ErrorKind::Unavailable);
    fail_each_operation(&[DENIED; 3], 1, |error| error.kind() == ErrorKind::Denied);
    for (fault, attempts, expected) in [(RESET, 3, Ok(Outcome::Unknown)), (DENIED, 1, Err(ErrorKind::Denied))]
    {
        Rig::run(async |rig| {
            rig.plan("release", repeat(fault.clone()));
            let result = rig.hold("a", LEASE).await.release().await;
            assert_eq!((rig.count("release"), result.map_err(|error| error.kind())), (attempts, expected));
        });
    }
}

#[test]
fn error_reports_whether_any_attempt_may_have_run() {
    fail_each_operation(&[RESET, REFUSED, REFUSED], 3, Error::may_have_changed_server);
    fail_each_operation(&[REFUSED; 3], 3, |error| !error.may_have_changed_server());
}

/// The server remembers a count-down for a minute.
#[test]
fn only_a_count_down_that_may_have_run_is_retried_for_45_seconds() {
    for (first, expected) in [(RESET, ms(45_000)..ms(47_000)), (REFUSED, Duration::ZERO..SECOND)] {
        Rig::run(async |rig| {
            rig.plan("change", std::iter::once(first.clone()).chain(repeat(REFUSED)));
            let started = Instant::now();
            let error = rig.client.latch("b").unwrap().count_down().await.unwrap_err();
            assert!(expected.contains(&started.elapsed()), "{:?}", started.elapsed());
            assert_eq!(error.may_have_changed_server(), !expected.start.is_zero());
        });
    }
}

/// Its last attempt must still arrive within that minute, or it could count twice.
#[test]
fn count_down_with_a_long_command_timeout_is_retried_for_less_time() {
    let configure = |builder: crate::ClientBuilder| builder.command_timeout(SECOND * 10);
    Rig::run_with(Layout::Standalone, configure, async |rig| {
        rig.plan("change", std::iter::once(RESET).chain(repeat(REFUSED)));
        let started = Instant::now();
        rig.client.latch("b").unwrap().count_down().await.unwrap_err();
        assert!((SECOND * 20..SECOND * 32).contains(&started.elapsed()), "{:?}", started.elapsed());
    });
}

#[test]
fn only_an_adoption_that_may_have_run_is_retried_for_its_lease() {
    for (fault, expected) in [(RESET, (true, 6)), (REFUSED, (false, 3))] {
        Rig::run(async |rig| {
            let hand_off = rig.hold("a", LEASE).await.hand_off().unwrap();
            rig.plan("adopt", vec![fault.clone(); 5]);
            assert_eq!((rig.lock.adopt(&hand_off).await.is_ok(), rig.count("adopt")), expected);
        });
    }
}

#[test]
fn try_waits_three_times_for_a_connection_and_sends_nothing() {
    Rig::run(async |mut rig| {
        // The server stays down.
        timeout(SHORT, rig.deployment.restart(0, LEASE, false)).await.unwrap_err();
        let all = rig.client.all(["a", "b"]).unwrap();
        for is_multi in [false, true] {
            let started = Instant::now();
            let error = if is_multi {
                all.no_wait().acquire().await.err()
            } else {
                rig.lock.no_wait().acquire().await.err()
            };
            let error = error.unwrap();
            assert_eq!((error.kind(), error.may_have_changed_server()), (ErrorKind::Unavailable, false));
            assert_eq!(started.elapsed().as_secs(), COMMAND_TIMEOUT.as_secs() * 3);
        }
        assert_eq!(rig.sent(), NOTHING);
    });
}

/// In the other order, the retry would find the lock held by its own client.
#[test]
fn nearly_expired_lease_is_released_before_each_of_three_attempts() {
    Rig::run(async |rig| {
        rig.plan("acquire", repeat(Fault::Reply("held|1|7|10000|0".to_owned())));
        assert_eq!(rig.lock.no_wait().acquire().await.unwrap_err().kind(), ErrorKind::TimedOut);
        assert_eq!(
            rig.sent_within(SHORT).await,
            ["try 1", "release 1", "try 2", "release 2", "try 3", "release 3"]
        );
    });
}

#[test]
fn nearly_expired_adoption_is_attempted_three_times_and_released() {
    Rig::run(async |rig| {
        let hand_off = rig.hold("a", LEASE).await.hand_off().unwrap();
        rig.plan("adopt", repeat(Fault::Reply("yes|1|t8|10000".to_owned())));
        assert_eq!(rig.lock.adopt(&hand_off).await.unwrap_err().kind(), ErrorKind::TimedOut);
        assert_eq!(rig.sent_within(SHORT).await, ["adopt 1 2", "adopt 1 2", "adopt 1 2", "release 2"]);
    });
}

#[test]
fn nearly_expired_multi_lock_is_released_before_each_of_three_attempts() {
    let late = || Fault::Reply("held|1|7|30000|8|10000".to_owned());
    Rig::run(async |rig| {
        let all = rig.client.all(["a", "b"]).unwrap();
        rig.plan("acquire_all", [late(), late(), late(), late()]);
        assert_eq!(all.no_wait().acquire().await.unwrap_err().kind(), ErrorKind::TimedOut);
        let attempt = |a: u64| {
            [format!("acquire_all {a} {}", a + 1), format!("release {a}"), format!("release {}", a + 1)]
        };
        assert_eq!(rig.sent_within(SHORT).await, [1, 3, 5].map(attempt).concat());
        // One late reply does not fail the call.
        let guard = all.no_wait().acquire().await.unwrap();
        assert_eq!((rig.count("acquire_all"), guard.holds().count(), guard.is_held()), (2, 2, true));
    });
}

/// The lease counts from the request, so a new request may succeed.
#[test]
fn slow_reply_is_attempted_three_times() {
    Rig::run(async |rig| {
        rig.plan("acquire", repeat(DelayRequest(SECOND)));
        let error = rig.lock.clone().renewed(SHORT).unwrap().no_wait().acquire().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::TimedOut);
        assert_eq!(rig.sent(), ["try 1"; 3]);
    });
}

#[test]
fn call_that_does_not_wait_gives_up_if_every_owner_has_a_tombstone() {
    for call in ["acquire", "acquire_all", "wait_until_free"] {
        Rig::run(async |rig| {
            let request = if call == "acquire_all" { call } else { "try" };
            rig.plan(request, std::iter::repeat_n(Fault::Reply("void|1".to_owned()), 10));
            let error = match call {
                "acquire" => rig.lock.no_wait().acquire().await.unwrap_err(),
                "acquire_all" => rig.client.all(["a", "b"]).unwrap().no_wait().acquire().await.unwrap_err(),
                _ => rig.lock.no_wait().wait_until_free().await.unwrap_err(),
            };
            assert_eq!((error.kind(), rig.count(request)), (ErrorKind::Unavailable, 3), "{call}");
        });
    }
}
