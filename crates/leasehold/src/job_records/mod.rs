//! Slots, and what the server stores about them and their job. The backends use these types, so they do no I/O.

pub(crate) mod attempt;
pub(crate) mod fixed_slot;
#[cfg(feature = "schedule")]
pub(crate) mod occurrence;
mod pause;
pub(crate) mod rfc3339;
pub(crate) mod rules;
mod slot;
mod status;
mod success;
#[cfg(feature = "schedule")]
pub(crate) mod zone_rules;

pub use attempt::{FailedAttempt, Missed, SlotAttempt};
pub use pause::Pause;
pub use slot::Slot;
pub use status::JobStatus;
pub use success::{Once, Ran, Success};
