//! Runs lock libraries, including this one, behind driver programs that implement the protocol in `README.md`.

mod check;
mod driver;
mod leasehold;
mod libraries;

// Shared with the driver of the other Rust libraries, so that the same code measures all of them.
#[path = "cargo/src/clock.rs"]
mod clock;
#[path = "cargo/src/peer.rs"]
mod peer;
#[path = "cargo/src/protocol.rs"]
mod protocol;
#[path = "cargo/src/rush.rs"]
mod rush;
#[path = "cargo/src/sale.rs"]
mod sale;
#[path = "cargo/src/shop.rs"]
mod shop;
#[cfg_attr(target_os = "linux", path = "cargo/src/timer.rs")]
#[cfg_attr(not(target_os = "linux"), path = "no_timer.rs")]
mod timer;

pub(crate) use self::check::check;
pub(crate) use self::clock::now;
pub(crate) use self::driver::{Driver, Turn};
pub(crate) use self::leasehold::serve;
pub(crate) use self::libraries::{LEASEHOLD, Peer, baseline, install, peers};
pub(crate) use self::rush::{Rush, Tally};
pub(crate) use self::sale::{Sale, Sales, Wait};
pub(crate) use self::timer::Timer;
