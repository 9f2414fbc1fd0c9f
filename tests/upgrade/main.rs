//! Checks that the current library can share every primitive with the last release, as it must in a rolling upgrade.
//!
//! Each test in `cases` is written once, for the crates `first` and `second`, and compiled for both directions.

#![expect(clippy::duplicate_mod, reason = "each direction has its own instance of the tests")]
#![expect(clippy::unwrap_used, reason = "the helpers of a test may panic, as the test may")]

#[path = "."]
mod released_first {
    use {current as second, released as first};
    mod named_slot {
        pub(super) use crate::{current_slot as second, released_slot as first};
    }
    mod cases;
}

#[path = "."]
mod current_first {
    use {current as first, released as second};
    mod named_slot {
        pub(super) use crate::{current_slot as first, released_slot as second};
    }
    mod cases;
}

fn released_slot(name: &str) -> released::Slot {
    released::Slot::named(name).unwrap()
}

/// The slot has a tag, which the released library must ignore.
fn current_slot(name: &str) -> current::Slot {
    current::Slot::named(name, std::time::Duration::from_secs(7 * 24 * 3600)).unwrap().tag(u64::MAX)
}
