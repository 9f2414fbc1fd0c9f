use super::*;

fn at(ms: u64) -> Moment {
    Moment::from_micros(ms * 1_000)
}

fn renewed() -> Schedule {
    Schedule::new(LeaseKind::Renewed, Duration::from_secs(3), at(1_000), at(2_600))
}

#[test]
fn renews_every_third_of_the_lease() {
    let mut schedule = renewed();
    assert_eq!(schedule.step(at(999)), Step::Wait(at(1_000)));
    assert!(schedule.may_renew_early(at(1_000)) && !schedule.may_renew_early(at(999)));
    assert_eq!(schedule.step(at(1_000)), Step::Renew);
    assert_eq!(schedule.begin_request(at(1_000)), Duration::from_secs(3));
    assert_eq!(schedule.step(at(1_001)), Step::Wait(at(2_000)), "one request at a time");
    assert_eq!(schedule.step(at(2_000)), Step::Wait(at(2_000)));
    schedule.woke_idle();
    assert_eq!(schedule.step(at(2_000)), Step::Wait(at(2_600)));
    schedule.succeeded(at(1_000), at(3_600));
    assert_eq!(schedule.step(at(2_000)), Step::Renew, "due a third of the lease after the request");
    assert_eq!(schedule.step(at(3_600)), Step::Expired);
}

#[test]
fn retries_within_the_remaining_time() {
    let mut schedule = renewed();
    schedule.begin_request(at(1_000));
    schedule.failed(at(1_600), Duration::from_secs(60));
    assert_eq!(schedule.step(at(1_849)), Step::Wait(at(1_850)), "at most a quarter of the remaining time");
    assert_eq!(schedule.step(at(1_850)), Step::Renew);
    assert!(!schedule.may_renew_early(at(1_850)), "a retry keeps its delay");
    assert_eq!(schedule.step(at(2_600)), Step::Expired, "the deadline takes precedence");
}

#[test]
fn success_resets_the_failure_count() {
    let mut schedule = renewed();
    for n in 0..3 {
        assert_eq!(schedule.failures(), n);
        schedule.failed(at(1_000), Duration::ZERO);
    }
    schedule.succeeded(at(1_100), at(3_700));
    assert_eq!(schedule.failures(), 0);
}

#[test]
fn invalidation_renews_at_once_and_again_if_a_request_was_in_flight() {
    let mut schedule = renewed();
    schedule.invalidate(at(100));
    assert_eq!(schedule.step(at(100)), Step::Renew);
    schedule.begin_request(at(100));
    schedule.invalidate(at(101));
    assert_eq!(schedule.step(at(102)), Step::Wait(at(1_100)), "one request at a time");
    schedule.succeeded(at(100), at(2_700));
    assert_eq!(schedule.step(at(102)), Step::Renew);
    schedule.begin_request(at(102));
    schedule.succeeded(at(102), at(2_702));
    assert_eq!(schedule.step(at(103)), Step::Wait(at(1_102)), "back to the normal interval");
}

/// Simulates a server that reports the client's own renewals as changes.
#[test]
fn constant_invalidations_add_few_requests() {
    let mut schedule = renewed();
    let mut requests = 0;
    for now in 0..30_000 {
        if schedule.step(at(now)) == Step::Renew {
            requests += 1;
            schedule.begin_request(at(now));
            schedule.succeeded(at(now), at(now + 2_600));
            schedule.invalidate(at(now));
        }
    }
    assert!((29..=29 + u32::from(MAX_INVALIDATIONS)).contains(&requests), "{requests}");
    // After one interval without an invalidation, they take effect again.
    schedule.begin_request(at(30_000));
    schedule.succeeded(at(30_000), at(32_600));
    schedule.begin_request(at(31_000));
    schedule.succeeded(at(31_000), at(33_600));
    schedule.invalidate(at(31_001));
    assert_eq!(schedule.step(at(31_001)), Step::Renew);
}

#[test]
fn older_reply_does_not_shorten_the_deadline() {
    let mut schedule = renewed();
    schedule.succeeded(at(1_000), at(3_600));
    schedule.succeeded(at(500), at(3_100));
    assert_eq!(schedule.deadline(), at(3_600));
}

#[test]
fn short_extension_does_not_postpone_the_renewal() {
    let mut schedule = renewed();
    for sent in [300, 600, 900] {
        schedule.extended(at(sent), Duration::from_secs(1), at(sent + 900));
    }
    assert_eq!(schedule.step(at(1_000)), Step::Renew);
}

#[test]
fn fixed_lease_is_verified_but_not_extended() {
    let mut schedule = Schedule::new(LeaseKind::Fixed, Duration::from_secs(3), at(1_000), at(2_600));
    assert_eq!(schedule.step(at(1_000)), Step::Renew);
    assert_eq!(schedule.begin_request(at(1_000)), Duration::from_millis(1_600));
    schedule.succeeded(at(1_000), at(2_600));
    assert_eq!(schedule.step(at(2_600)), Step::Expired);
    schedule.extended(at(2_000), Duration::from_secs(6), at(7_000));
    assert_eq!(schedule.step(at(2_600)), Step::Renew, "the planned request is not postponed");
    schedule.begin_request(at(2_600));
    schedule.succeeded(at(2_600), at(7_000));
    assert_eq!(schedule.step(at(2_600)), Step::Wait(at(4_600)));
    schedule.extended(at(2_000), Duration::from_millis(200), at(2_170));
    assert_eq!(schedule.step(at(2_600)), Step::Wait(at(4_000)), "the interval does not shrink");
    assert_eq!(schedule.lease(), Duration::from_secs(6));
}
