use super::*;

#[test]
fn rule_covers_keys_side_keys_and_channels() {
    assert!(rule("app:", (7, 0)).starts_with("~app:* ~{app:* &app:push:* +evalsha "));
    assert!(!COMMANDS.contains("  "));
}

#[test]
fn empty_prefix_has_one_key_pattern() {
    assert!(rule("", (7, 0)).starts_with("~* &push:* +evalsha "));
}

#[test]
fn prefix_is_escaped() {
    assert_eq!(literal_pattern("a*?[]\\ é{b}"), r"a\*\?\[\]\\[^!-~]é{b}");
}

#[test]
fn rule_names_only_what_the_version_has() {
    let has =
        |part| [(6, 0), (6, 2), (7, 0), (7, 2), (8, 0)].map(|version| rule("a", version).contains(part));
    assert_eq!(has("&apush:*"), [false, true, true, true, true]);
    assert_eq!(has("resetchannels"), [false, true, false, false, false]);
    assert_eq!(has("+spublish"), [false, false, true, true, true]);
    assert_eq!(has("+waitaof"), [false, false, false, true, true]);
}

#[test]
fn rule_matches_the_docs() {
    let docs = include_str!("../../../../../../../docs/reference/acl.md");
    let docs = docs.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(docs.contains(&format!("```text {} ```", rule("app:", (7, 0)))));
    assert!(docs.contains(&format!("```text {SENTINEL_RULE} ```")));
}
