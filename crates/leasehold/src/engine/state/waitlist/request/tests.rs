use super::*;

#[test]
fn foreign_data_is_an_error_unless_it_is_an_expiring_hash_or_string() {
    let foreign = |kind: &str| Some(Holder::Foreign { kind: kind.to_owned() });
    let expiring = Remaining::For(Duration::from_secs(1));
    for (holder, remaining, is_error) in [
        (foreign("list"), expiring, true),
        (foreign("string"), expiring, false),
        (foreign("string"), Remaining::NoExpiry, true),
        (foreign("hash"), expiring, false),
        (foreign("hash"), Remaining::NoExpiry, true),
        (None, Remaining::NoExpiry, false),
    ] {
        let contention = Busy::new(remaining, holder);
        assert_eq!(foreign_data_error(&contention).is_some(), is_error, "{contention:?}");
    }
}
