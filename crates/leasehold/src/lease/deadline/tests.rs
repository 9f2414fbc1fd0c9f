use super::*;

#[test]
fn subtracts_the_margins() {
    let sent = Moment::from_micros(1_000_000);
    let ms = Duration::from_millis;
    let usable = |remaining| deadline(sent, ms(remaining), ms(50)).since(sent);
    assert_eq!(usable(30_001), ms(26_950));
    assert_eq!(usable(200), Duration::from_micros(159_100), "the safety margin is at most a tenth");
    assert_eq!(usable(0), Duration::ZERO);
    assert_eq!(usable(1), Duration::ZERO, "the deadline is never before the request");
}
