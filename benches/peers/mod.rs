//! Runs lock libraries, including this one, behind driver programs that implement the protocol in `README.md`.

mod check;
mod driver;
mod libraries;

pub(crate) use check::check;
pub(crate) use driver::{Driver, Turn, now};
pub(crate) use libraries::{LEASEHOLD, Peer, install, peers};
