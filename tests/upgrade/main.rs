//! Checks that the current library can share every primitive with the last release, as it must in a rolling upgrade.
//!
//! Each test in `cases` is written once, for the crates `first` and `second`, and compiled for both directions.

#![expect(clippy::duplicate_mod, reason = "each direction has its own instance of the tests")]

#[path = "."]
mod released_first {
    use {current as second, released as first};
    mod cases;
}

#[path = "."]
mod current_first {
    use {current as first, released as second};
    mod cases;
}
