use proptest::prelude::*;

use super::*;
use crate::base::seed::seeded;

const CLIENT: Uuid = Uuid::from_u128(7);

#[test]
fn decodes_any_name_and_ignores_extra_fields() {
    let message = format!("g {CLIENT}:3 1796102523062960 1796102523062961 5000 6 a b\nc  more to come");
    let Some(Push::Grants(grants)) = decode(&message, CLIENT, None) else { panic!("{message}") };
    let [grant] = &grants[..] else { panic!("{grants:?}") };
    assert_eq!(grant.lock, "a b\nc ");
    assert_eq!((grant.owner.count, grant.token), (3, 1_796_102_523_062_960));
    assert_eq!(grant.remaining, Duration::from_secs(5));
    assert!(matches!(
        decode(&format!("e {CLIENT}:3 9 1 0 1 a"), CLIENT, None),
        Some(Push::Evicted { token: 9, .. })
    ));
    assert!(matches!(
        decode(&format!("c {CLIENT}:3 0 1 0 1 a"), CLIENT, None),
        Some(Push::CounterBroken { .. })
    ));
}

#[test]
fn grant_is_stamped_with_the_senders_run_id() {
    let stamp =
        |suffix: &str, sender| match decode(&format!("g {CLIENT}:3 9 77 5000 1 a{suffix}"), CLIENT, sender) {
            Some(Push::Grants(grants)) => grants[0].stamp,
            other => panic!("{other:?}"),
        };
    let run_id = Some(RunId(255));
    assert_eq!(stamp("", run_id), Some(Stamp { run_id: RunId(255), at: 77 }));
    assert_eq!(stamp(" future fields", run_id), stamp("", run_id));
    assert_eq!((stamp("", None), stamp(" ?", run_id)), (None, None));
}

#[test]
fn one_message_carries_several_grants() {
    let message = format!("gr {CLIENT}:3 7 1 5000 1 a {CLIENT}:4 8 6000 {CLIENT}:5 9 7000 future fields");
    let Some(Push::Grants(grants)) = decode(&message, CLIENT, None) else { panic!("{message}") };
    let all: Vec<_> = grants.iter().map(|grant| (grant.owner.count, grant.token, grant.kind)).collect();
    assert_eq!(all, [(3, 7, Kind::RwLock), (4, 8, Kind::RwLock), (5, 9, Kind::RwLock)]);
    assert!(grants.iter().all(|grant| grant.lock == "a"));
    assert!(decode(&format!("gz {CLIENT}:3 7 1 5000 1 a"), CLIENT, None).is_none());
}

#[test]
fn malformed_and_misaddressed_messages_are_dropped() {
    let other = Uuid::from_u128(8);
    let huge = u64::MAX;
    for message in [
        String::new(),
        "g".to_owned(),
        "g x 1 1 1 1 a".to_owned(),
        format!("g {CLIENT}:1 -1 1 1 1 a"),
        format!("g {CLIENT}:1 1 1 1 2 a"),
        format!("g {CLIENT}:1 1 1 1 {huge} a"),
        // The length ends inside a character.
        format!("g {CLIENT}:1 1 1 1 1 é"),
        format!("g {CLIENT}:1 1 1 1 1"),
        format!("x {CLIENT}:1 1 1 1 1 a"),
        format!("g {other}:1 1 1 1 1 a"),
    ] {
        assert!(decode(&message, CLIENT, None).is_none(), "{message:?}");
    }
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn every_grant_is_decoded(
        name in "(?s).{1,20}",
        sent in prop::collection::vec(any::<(u64, u64, u64)>(), 1..5),
    ) {
        let (count, token, ttl) = sent[0];
        let mut parts = vec![format!("gs {CLIENT}:{count} {token} 1 {ttl} {} {name}", name.len())];
        parts.extend(sent[1..].iter().map(|(count, token, ttl)| format!("{CLIENT}:{count} {token} {ttl}")));
        let Some(Push::Grants(grants)) = decode(&parts.join(" "), CLIENT, None) else { panic!("{parts:?}") };
        prop_assert_eq!(grants.len(), sent.len());
        for (grant, (count, token, ttl)) in grants.iter().zip(sent) {
            prop_assert_eq!((&grant.lock, grant.owner.count, grant.token), (&name, count, token));
            prop_assert_eq!(grant.remaining, Duration::from_millis(ttl));
        }
    }

    #[test]
    fn name_has_the_announced_length_or_the_message_is_dropped(
        tag in "g[a-z]?|[ecr]",
        length in 0..12_usize,
        rest in "(?s).{0,8}",
    ) {
        let name = match decode(&format!("{tag} {CLIENT}:1 7 1 5000 {length} {rest}"), CLIENT, None) {
            None => return Ok(()),
            Some(Push::Grants(mut grants)) => grants.remove(0).lock,
            Some(Push::Evicted { lock, .. } | Push::CounterBroken { lock, .. } | Push::RecheckAfter { lock, .. }) => lock,
            Some(other) => panic!("{other:?}"),
        };
        prop_assert_eq!(Some(&*name), rest.get(..length));
    }
}
