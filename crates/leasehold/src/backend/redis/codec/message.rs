//! What a script pushes, as a text: `<kind> <owner> <token> <µs> <ttl ms> <bytes of the name> <name>`,
//! maybe with more behind it. Kinds: `g` a grant, `e` an eviction by force, `c` a broken counter, `r` a lock that
//! rests. `g` and the letter of a kind whose holds stand beside each other: as many grants as fit, those behind the
//! first as `<owner> <token> <ttl ms>` behind the name. ` ?` behind the name of a `g`: whoever wrote it could not count
//! our subscribers, and so need not be the process that we listen to.

use std::time::Duration;

use uuid::Uuid;

use crate::backend::api::{Grant, Push};
use crate::base::key::Kind;
use crate::base::owner::OwnerId;
use crate::lease::{RunId, Stamp};

/// `None` if it is not understood, or about an owner of another client. `from`: the server process that it came from.
pub(crate) fn push(text: &str, client: Uuid, from: Option<RunId>) -> Option<Push> {
    let mut words = text.splitn(7, ' ');
    let kind = words.next()?;
    let owner: OwnerId = words.next()?.parse().ok()?;
    let token: u64 = words.next()?.parse().ok()?;
    let at: u64 = words.next()?.parse().ok()?;
    let ttl: u64 = words.next()?.parse().ok()?;
    // By its length: a name may contain anything, and later releases may say more behind it.
    let length: usize = words.next()?.parse().ok()?;
    let (lock, behind) = words.next()?.split_at_checked(length)?;
    let lock = lock.to_owned();
    if owner.client != client {
        return None;
    }
    match kind {
        "g" => {
            let remaining = Duration::from_millis(ttl);
            let stamp = from.filter(|_| !behind.starts_with(" ?")).map(|process| Stamp { process, at });
            Some(Push::Grants(vec![Grant { lock, kind: Kind::Lock, owner, token, remaining, stamp }]))
        }
        "e" => Some(Push::Evicted { lock, owner, token }),
        "c" => Some(Push::CounterBroken { lock, owner }),
        "r" => Some(Push::Resting { lock, remaining: Duration::from_millis(ttl) }),
        _ => {
            let kind = Kind::of_letter(kind.strip_prefix('g')?)?;
            let first =
                Grant { lock, kind, owner, token, remaining: Duration::from_millis(ttl), stamp: None };
            let others = grants(behind, &first.lock, kind);
            Some(Push::Grants(std::iter::once(first).chain(others).collect()))
        }
    }
}

/// `<owner> <token> <ttl ms>`, as often as there are grants. What is not understood ends them.
pub(crate) fn grants(text: &str, lock: &str, kind: Kind) -> Vec<Grant> {
    let mut words = text.split_ascii_whitespace();
    let mut one = || {
        let owner: OwnerId = words.next()?.parse().ok()?;
        let token: u64 = words.next()?.parse().ok()?;
        let ttl: u64 = words.next()?.parse().ok()?;
        let remaining = Duration::from_millis(ttl);
        Some(Grant { lock: lock.to_owned(), kind, owner, token, remaining, stamp: None })
    };
    std::iter::from_fn(&mut one).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENT: Uuid = Uuid::from_u128(7);

    #[test]
    fn names_may_contain_anything_and_messages_may_grow() {
        let text = format!("g {CLIENT}:3 1796102523062960 1796102523062961 5000 6 a b\nc  more to come");
        let Some(Push::Grants(grants)) = push(&text, CLIENT, None) else { panic!("{text}") };
        let [grant] = &grants[..] else { panic!("{grants:?}") };
        assert_eq!(grant.lock, "a b\nc ");
        assert_eq!((grant.owner.count, grant.token), (3, 1_796_102_523_062_960));
        assert_eq!(grant.remaining, Duration::from_secs(5));
        assert!(matches!(
            push(&format!("e {CLIENT}:3 9 1 0 1 a"), CLIENT, None),
            Some(Push::Evicted { token: 9, .. })
        ));
        assert!(matches!(
            push(&format!("c {CLIENT}:3 0 1 0 1 a"), CLIENT, None),
            Some(Push::CounterBroken { .. })
        ));
    }

    #[test]
    fn a_grant_is_stamped_by_the_process_that_it_came_from() {
        let stamp =
            |behind: &str, from| match push(&format!("g {CLIENT}:3 9 77 5000 1 a{behind}"), CLIENT, from) {
                Some(Push::Grants(grants)) => grants[0].stamp,
                other => panic!("{other:?}"),
            };
        let one = Some(RunId(255));
        assert_eq!(stamp("", one), Some(Stamp { process: RunId(255), at: 77 }));
        assert_eq!(stamp(" later words", one), stamp("", one));
        assert_eq!((stamp("", None), stamp(" ?", one)), (None, None));
    }

    #[test]
    fn one_message_brings_all_grants_of_a_client() {
        let text = format!("gr {CLIENT}:3 7 1 5000 1 a {CLIENT}:4 8 6000 {CLIENT}:5 9 7000 later words");
        let Some(Push::Grants(grants)) = push(&text, CLIENT, None) else { panic!("{text}") };
        let all: Vec<_> = grants.iter().map(|grant| (grant.owner.count, grant.token, grant.kind)).collect();
        assert_eq!(all, [(3, 7, Kind::RwLock), (4, 8, Kind::RwLock), (5, 9, Kind::RwLock)]);
        assert!(grants.iter().all(|grant| grant.lock == "a"));
        assert!(push(&format!("gz {CLIENT}:3 7 1 5000 1 a"), CLIENT, None).is_none());
    }

    #[test]
    fn what_is_hostile_or_of_a_stranger_is_dropped() {
        let other = Uuid::from_u128(8);
        let far = u64::MAX;
        for text in [
            String::new(),
            "g".to_owned(),
            "g x 1 1 1 1 a".to_owned(),
            format!("g {CLIENT}:1 -1 1 1 1 a"),
            format!("g {CLIENT}:1 1 1 1 2 a"),
            format!("g {CLIENT}:1 1 1 1 {far} a"),
            // Cut inside a character.
            format!("g {CLIENT}:1 1 1 1 1 é"),
            format!("g {CLIENT}:1 1 1 1 1"),
            format!("x {CLIENT}:1 1 1 1 1 a"),
            format!("g {other}:1 1 1 1 1 a"),
        ] {
            assert!(push(&text, CLIENT, None).is_none(), "{text:?}");
        }
    }
}
