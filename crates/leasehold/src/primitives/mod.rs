//! The lock types.

mod barrier;
mod election;
mod latch;
mod lock;
mod multi;
mod once;
mod options;
mod rw_lock;
mod semaphore;
mod shared_options;
mod watch;

pub use barrier::Barrier;
pub use election::Election;
pub use latch::Latch;
pub use lock::Lock;
pub use multi::AllLocks;
#[cfg(feature = "blocking")]
pub(crate) use once::Entry;
pub use once::{OpenSlot, SlotState};
pub use rw_lock::RwLock;
pub use semaphore::Semaphore;
pub use watch::Watch;
