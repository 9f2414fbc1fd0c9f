//! Helpers for the read-write lock tests.

use leasehold::{Guard, RwLock};

use crate::support::acquired;

/// Acquires a read hold that must be available.
pub(crate) async fn read(lock: &RwLock) -> Guard {
    acquired(lock.try_read().await.unwrap())
}
