use std::collections::{BTreeMap, BTreeSet};

use leasehold_testkit::slot_of;
use proptest::prelude::*;

use super::*;
use crate::base::seed::seeded;

/// Returns the key of the record, followed by the side keys.
fn all_keys(keys: &Keys) -> Vec<String> {
    let sides = [keys.fence(), keys.queue(), keys.waiters(), keys.size(), keys.absent()];
    std::iter::once(keys.name().to_owned()).chain(sides.map(|side| side.concat())).collect()
}

#[test]
fn keys_have_the_documented_form() {
    for (name, record, queue) in [
        ("jobs:queue", "jobs:queue", "{jobs:queue}:queue"),
        ("order:{42}", "order:{42}", "order:{42}:queue"),
        ("a}b{c}", "a}b{c}", "a}b{c}:queue"),
        ("cart:{42}:count", "cart:{42}:count", "cart:{42}:count:queue"),
        ("cart:{42}:value", "cart:{42}:value", "cart:{42}:value:queue"),
        ("{a}", "{a}", "{a}:queue:value"),
        ("sync:{}", "sync:{}", "sync:{041311}{}:queue:value"),
        ("{a}:fence", "{a}:fence:value:value", "{a}:fence:queue"),
    ] {
        let keys = Keys::new("", name).unwrap();
        assert_eq!((keys.name(), &*keys.queue().concat()), (record, queue));
    }
    assert_eq!(Keys::from_key("{a}:queue"), None);
    assert_eq!(Keys::from_key("{a}:queue:value"), None);
    assert_eq!(size_of::<Keys>(), size_of::<(Arc<str>, u8)>());
}

#[test]
fn only_empty_and_long_names_are_rejected() {
    assert_eq!(Keys::new("app:", ""), Err(BadName::Empty));
    assert_eq!(Keys::new("app:", &"x".repeat(4093)), Err(BadName::TooLong(4097)));
    let longest = Keys::new("{a}", &format!("{}:queue", "x".repeat(4087))).unwrap();
    assert_eq!(Keys::from_key(longest.name()), Some(longest));
}

#[test]
fn names_that_share_only_a_slot_are_not_grouped() {
    let untagged = Keys::new("", "sync:{}").unwrap();
    let tagged = Keys::new("", &format!("a{{{}}}", untagged.hash_tag())).unwrap();
    assert_eq!(untagged.hash_tag(), tagged.hash_tag());
    assert_ne!(untagged.hashed_part(), tagged.hashed_part());
}

fn names() -> impl Strategy<Value = String> {
    "([{}]|[{}]|[aé ]|\\{a\\}|:value|:(queue|fence|waiters|permits|facts|count|members)){1,5}"
}

/// Returns `name`, its keys, and every start of those that ends before a colon.
fn related_names(name: &str) -> Vec<String> {
    let mut related = all_keys(&Keys::new("", name).unwrap());
    for key in related.clone() {
        related.extend(key.match_indices(':').filter(|(at, _)| *at > 0).map(|(at, _)| key[..at].to_owned()));
    }
    related.push(name.to_owned());
    related
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn different_names_share_no_key(seeds in prop::collection::vec(names(), 1..3)) {
        let related: BTreeSet<_> = seeds.iter().flat_map(|name| related_names(name)).collect();
        let names: BTreeSet<_> = related.iter().flat_map(|name| related_names(name)).collect();
        let mut owners = BTreeMap::new();
        for name in &names {
            for key in all_keys(&Keys::new("", name).unwrap()) {
                prop_assert_eq!(owners.insert(key, name), None, "shared with {}", name);
            }
        }
    }

    #[test]
    fn keys_share_a_slot_and_match_the_acl(prefix in "(app:)?", name in names()) {
        let keys = Keys::new(&prefix, &name).unwrap();
        let slot = slot_of(["channel:{", keys.hash_tag(), "}"].concat());
        for key in all_keys(&keys) {
            prop_assert_eq!(slot_of(&key), slot, "{}", key);
            let is_allowed = key.starts_with(&prefix) || key.starts_with(&["{", &prefix].concat());
            prop_assert!(is_allowed, "{}", key);
        }
        prop_assert_eq!(&*keys.resource(), [prefix, name].concat());
        prop_assert_eq!(Keys::from_key(keys.name()), Some(keys));
    }
}
