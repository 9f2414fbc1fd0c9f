//! Random names and numbers. They are not cryptographically secure.

use std::hash::{BuildHasher, RandomState};

/// Returns 16 random hex digits, for passwords and unique names.
pub(crate) fn random_id() -> String {
    format!("{:016x}", random_u64())
}

pub(crate) fn random_u64() -> u64 {
    // Each `RandomState` has different keys, so hashing a constant gives a different number each time.
    RandomState::new().hash_one(0)
}
