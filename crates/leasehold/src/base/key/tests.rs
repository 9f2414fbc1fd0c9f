use super::*;

#[test]
fn side_keys_share_the_slot() {
    let plain = Keys::new("app:", "lock:a").unwrap();
    assert_eq!(plain.name(), "app:lock:a");
    assert_eq!(plain.queue().concat(), "{app:lock:a}:queue");
    let tagged = Keys::new("", "order:{42}").unwrap();
    assert_eq!(tagged.fence().concat(), "order:{42}:fence");
    for name in ["a", "a{b}c", "{b}c", "ключ", "nul\0", "a}b{c}", "order:{42}:x:waiters2"] {
        let keys = Keys::new("", name).unwrap();
        let tag = hash_tag(name).unwrap_or(name);
        for side in [keys.queue(), keys.fence(), keys.waiters()] {
            assert_eq!(hash_tag(&side.concat()), Some(tag), "{name}");
        }
    }
}

#[test]
fn rejects_invalid_names() {
    assert_eq!(Keys::new("app:", ""), Err(BadName::Empty));
    assert_eq!(Keys::new("app:", &"x".repeat(509)), Err(BadName::TooLong(513)));
    for name in ["foo{bar", "foo}bar", "{}x", "x{}", "}{", "{"] {
        assert_eq!(Keys::new("", name), Err(BadName::Braces), "{name}");
    }
    assert_eq!(Keys::new("", "{lock:a}"), Err(BadName::OnlyTag));
    assert_eq!(Keys::new("", "{lock:a}:queue"), Err(BadName::Reserved(":queue")));
    assert_eq!(Keys::new("", "order:{42}:fence"), Err(BadName::Reserved(":fence")));
    assert!(Keys::new("", "jobs:queue").is_ok(), "without a hash tag it cannot be a side key");
}
