//! Checks that the async examples in the manual, the READMEs and the rustdoc of `leasehold-fencing` compile inside
//! `tokio::spawn`.
//!
//! The build script finds the examples, and adds a call of `tokio::spawn` for each async function. If this target does
//! not compile, the name of the file in the error gives the page and the line of the example.

#[allow(warnings, clippy::all, clippy::pedantic, clippy::restriction, reason = "examples are not linted")]
mod examples {
    include!(concat!(env!("OUT_DIR"), "/examples.rs"));
}

/// The compiler does the checking. This test fails if the build script overlooks a kind of example.
#[test]
fn examples_of_every_kind_are_spawned() {
    let expected = [
        ("README.md", "main"),
        ("crates/leasehold-fencing/README.md", "ship"),
        ("crates/leasehold-fencing/src/repair.rs", "run"),
        ("docs/examples/axum_service.rs", "start"),
        ("docs/reference/switching.md", "try_lock"),
        ("docs/reference/tokens.md", "set_first_stock"),
    ];
    for function in expected {
        assert!(examples::SPAWNED.contains(&function), "{function:?} is not in {:#?}", examples::SPAWNED);
    }
}
