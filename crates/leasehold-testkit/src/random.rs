//! Random names. They are not cryptographically secure.

/// Returns 16 random hex digits, for passwords and unique names.
pub(crate) fn random_id() -> String {
    format!("{:016x}", fastrand::u64(..))
}
