//! Public data types and argument limits.

pub(crate) mod busy;
pub(crate) mod credentials;
pub(crate) mod done;
pub(crate) mod error;
pub(crate) mod hand_off;
mod health;
mod leader;
pub(crate) mod limits;
mod once;
#[cfg(feature = "serde")]
mod serde;
pub(crate) mod slot;
pub(crate) mod snapshot;
mod topology;

pub use busy::{Busy, ClientHolder, Holder, Remaining};
pub use credentials::Credentials;
pub use done::Done;
pub use error::{Error, ErrorKind, Phase};
pub use hand_off::HandOff;
pub use health::Health;
pub use leader::Leader;
pub use once::{Once, Ran, Success};
pub use slot::Slot;
pub use snapshot::{Evicted, Seen, SeenForeign, SeenHold, SeenShares};
pub use topology::{Ack, Topology};
