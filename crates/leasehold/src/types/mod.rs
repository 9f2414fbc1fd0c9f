//! Public data types and argument limits.

pub(crate) mod attempt;
pub(crate) mod busy;
pub(crate) mod credentials;
pub(crate) mod done;
pub(crate) mod error;
pub(crate) mod fixed_slot;
pub(crate) mod hand_off;
mod health;
mod inspection;
mod job;
mod leader;
pub(crate) mod limits;
#[cfg(feature = "schedule")]
mod occurrence;
mod once;
mod refused;
#[cfg(feature = "schedule")]
mod schedule;
#[cfg(feature = "serde")]
mod serde;
mod slot;
pub(crate) mod snapshot;
mod topology;

pub use attempt::{FailedAttempt, Missed, SlotAttempt};
pub use busy::{Busy, ClientHolder, Holder, Remaining};
pub use credentials::Credentials;
pub use done::Done;
pub use error::{Error, ErrorKind, Phase};
pub use hand_off::HandOff;
pub use health::Health;
pub use inspection::{Contents, Inspection, SeenRedisson, SeenWaiter};
pub use job::JobStatus;
pub use leader::Leader;
pub use once::{Once, Ran, Success};
pub use refused::Refused;
#[cfg(feature = "schedule")]
pub use schedule::Schedule;
pub use slot::Slot;
pub use snapshot::{Evicted, Seen, SeenForeign, SeenHold, SeenShares, StopOutcome};
pub use topology::{Ack, Topology};
