//! Public data types and argument limits.

mod ack;
pub(crate) mod busy;
pub(crate) mod credentials;
pub(crate) mod done;
pub(crate) mod error;
pub(crate) mod failover;
pub(crate) mod hand_off;
mod health;
mod inspection;
mod leader;
pub(crate) mod limits;
mod refused;
#[cfg(feature = "serde")]
mod serde;
pub(crate) mod snapshot;
mod topology;

pub use ack::Ack;
pub(crate) use ack::AckPolicy;
pub use busy::{Busy, ClientHolder, Holder, Remaining};
pub use credentials::Credentials;
pub use done::Done;
pub use error::{Error, ErrorKind, Phase};
pub use hand_off::HandOff;
pub use health::Health;
pub use inspection::{Contents, Inspection, SeenRedisson, SeenWaiter};
pub use leader::Leader;
pub use refused::Refused;
pub use snapshot::{Evicted, Seen, SeenForeign, SeenHold, SeenShares, StopOutcome};
pub use topology::Topology;
