use super::*;

#[test]
fn delays_double_up_to_the_cap() {
    let ms = Duration::from_millis;
    let rng = Rng::new(1);
    let steady = Backoff { first: ms(10), cap: ms(100), jitter: Duration::ZERO };
    let delays: Vec<_> = (0..6).map(|n| steady.delay(n, &rng)).collect();
    assert_eq!(delays, [ms(10), ms(20), ms(40), ms(80), ms(100), ms(100)]);
    let jittered = Backoff { jitter: ms(50), ..steady };
    assert!((0..1_000).all(|n| jittered.delay(n, &rng) <= ms(100)), "the cap includes the jitter");
    let none = Backoff { first: Duration::ZERO, cap: Duration::ZERO, jitter: Duration::ZERO };
    assert_eq!(none.delay(u32::MAX, &rng), Duration::ZERO);
}

#[test]
fn connect_delays_differ_at_the_cap() {
    let rng = Rng::new(1);
    let cap = Backoff::DEFAULT.cap;
    let delays: Vec<_> = (0..100).map(|_| Backoff::DEFAULT.connect_delay(20, &rng)).collect();
    assert!(delays.iter().all(|delay| (cap / 2..=cap).contains(delay)));
    assert!(
        delays.iter().any(|delay| *delay < cap * 6 / 10) && delays.iter().any(|delay| *delay > cap * 9 / 10)
    );
}
