//! The lock types.

pub(crate) mod barrier;
mod inspect;
pub(crate) mod latch;
pub(crate) mod lock;
pub(crate) mod multi;
mod options;
pub(crate) mod rw_lock;
pub(crate) mod semaphore;
mod shared_options;
