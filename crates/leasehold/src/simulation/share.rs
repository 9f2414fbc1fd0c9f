//! The size of a hold, as the checks see it.

/// The part of a primitive that a hold takes, and the capacity of the primitive.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Share(pub(super) u64, pub(super) u64);

impl Share {
    pub(super) const LOCK: Self = Self(1, 1);
    pub(super) const READER: Self = Self(1, 1_000);
    pub(super) const WRITER: Self = Self(1_000, 1_000);
}
