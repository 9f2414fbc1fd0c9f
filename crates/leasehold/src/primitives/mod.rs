//! The lock types.

// rustdoc lists the `impl` blocks of `Lock` in the order of these modules.
mod run;

mod options;

mod barrier;
pub(crate) mod candidacy;
pub(crate) mod deadline;
mod election;
mod latch;
mod lock;
mod loops;
mod multi;
mod numbered;
mod rw_lock;
mod semaphore;
pub(crate) mod shared_options;
mod watch;

pub use barrier::Barrier;
pub use election::Election;
pub use latch::Latch;
pub use lock::Lock;
pub use multi::AllLocks;
pub use numbered::NumberedPermits;
pub use rw_lock::RwLock;
pub use semaphore::Semaphore;
pub use shared_options::HoldOptions;
pub use watch::Watch;
