use super::*;

#[test]
fn only_the_first_waiter_rechecks_without_jitter() {
    let remaining = Duration::from_secs(2);
    let rng = Rng::new(1);
    assert_eq!(RecheckPolicy::Push.delay(remaining, Timing::Prompt, &rng), remaining + FIRST_WAITER_DELAY);
    let jitter =
        |_| RecheckPolicy::Push.delay(remaining, Timing::Spread, &rng).checked_sub(remaining).unwrap();
    let jitters: Vec<Duration> = (0..1_000).map(jitter).collect();
    assert!(jitters.iter().all(|jitter| *jitter < JITTER));
    assert!(jitters.iter().filter(|jitter| **jitter < JITTER / 2).count() < 600);
}

#[test]
fn polls_three_times_per_claim_time_and_never_spins() {
    let ms = Duration::from_millis;
    let rng = Rng::new(1);
    for claim_time in [200, 1_000, 5_000].map(ms) {
        let mut delays =
            (0..1_000).map(|_| RecheckPolicy::Polling(claim_time).delay(MAX_INTERVAL, Timing::Spread, &rng));
        assert!(delays.all(|delay| delay >= claim_time / 4 && delay <= claim_time / 3));
    }
    for policy in [RecheckPolicy::Push, RecheckPolicy::Polling(ms(200))] {
        assert_eq!(policy.delay(Duration::ZERO, Timing::Prompt, &rng), MIN_INTERVAL);
    }
    assert_eq!(RecheckPolicy::Push.delay(ms(99_000), Timing::Spread, &rng), MAX_INTERVAL);
}
