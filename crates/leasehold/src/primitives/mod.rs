//! The lock types.

mod barrier;
mod deadline;
pub(crate) mod deprecated;
mod election;
mod job;
mod latch;
mod lock;
mod multi;
mod numbered;
pub(crate) mod once;
mod open_slot;
mod options;
mod run;
mod rw_lock;
#[cfg(feature = "schedule")]
pub(crate) mod scheduler;
mod semaphore;
pub(crate) mod shared_options;
mod watch;

pub use barrier::Barrier;
pub use election::Election;
pub use latch::Latch;
pub use lock::Lock;
pub use multi::AllLocks;
pub use numbered::NumberedPermits;
pub use once::SlotRun;
pub use open_slot::{OpenSlot, SlotState, Start};
pub use rw_lock::RwLock;
#[cfg(feature = "schedule")]
pub use scheduler::Scheduler;
pub use semaphore::Semaphore;
pub use shared_options::HoldOptions;
pub use watch::Watch;
