//! The lock types.

pub(crate) mod inspect;
pub(crate) mod latch;
pub(crate) mod lock;
pub(crate) mod multi;
pub(crate) mod options;
pub(crate) mod run;
pub(crate) mod rw_lock;
pub(crate) mod semaphore;
pub(crate) mod shares;
