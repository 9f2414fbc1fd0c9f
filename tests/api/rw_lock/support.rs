//! Helpers for the read-write lock tests.

use leasehold::{Guard, RwLock};

/// Acquires a read hold that must be available.
pub(crate) async fn read(lock: &RwLock) -> Guard {
    lock.no_wait().read().await.unwrap()
}
