//! Tests of the engine in which the order of requests, replies and push messages matters.

mod closing;
mod early_start;
mod false_busy;
mod grants;
mod holds;
mod panics;
mod rechecks;
mod releases;
mod retries;
pub(super) mod rig;
mod shared_tries;
mod unpolled;
mod waiting;
mod withdrawals;

use std::convert::identity;
use std::iter::repeat;
use std::time::Duration;

use tokio::join;
use tokio::time::{Instant, sleep, timeout};

use self::rig::{COMMAND_TIMEOUT, Rig, Waiter, ends_within, hold, release, shared};
use super::ms;
use super::world::Fault::{self, DelayReply, DelayRequest, Fail, Ignore, LoseReply, Pass};
use super::world::Layout;
use crate::{ErrorKind, Guard, HoldState, LostReason, Outcome, Phase};

pub(super) const LEASE: Duration = ms(30_000);
pub(super) const SECOND: Duration = ms(1_000);
pub(super) const SHORT: Duration = ms(300);

/// An empty list of requests.
pub(super) const NOTHING: [&str; 0] = [];

/// A temporary failure, after which the request may have run.
pub(super) const RESET: Fault = Fail("connection reset");
/// A temporary failure, after which the request has not run.
pub(super) const REFUSED: Fault = Fail("BUSY");
/// A permanent failure.
pub(super) const DENIED: Fault = Fail("NOPERM");
