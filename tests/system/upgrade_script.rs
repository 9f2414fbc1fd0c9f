//! `tests/upgrade/run`, in a checkout that lacks the previous release.

use std::process::Command;

#[test]
fn a_missing_release_is_a_failure_only_if_all_tests_are_required() {
    let mut script = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/upgrade/run"));
    // Git finds no commit in a directory that is not a repository.
    script.arg(".").env("GIT_DIR", env!("CARGO_MANIFEST_DIR"));

    let skipped = script.env_remove("LEASEHOLD_REQUIRE_ALL").output().unwrap();
    assert!(skipped.status.success() && skipped.stdout.starts_with(b"SKIPPED"), "{skipped:?}");

    let required = script.env("LEASEHOLD_REQUIRE_ALL", "1").output().unwrap();
    assert_eq!(required.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&required.stderr).contains("lacks the previous release"), "{required:?}");
}
