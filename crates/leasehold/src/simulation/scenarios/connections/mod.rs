//! Connections that break or are refused, and servers that fail alone, in a quorum, or with their replicas.

mod acknowledgement;
mod attempts;
mod cluster;
mod eviction;
mod fence;
mod fixture;
mod host_name;
mod outages;
mod packet_loss;
mod push;
mod quorum_backend;
mod quorum_locks;
mod quorum_queue;
mod quorum_stalls;
mod refusals;
mod replicas;
mod restart;
mod sentinel;

use std::time::Duration;

use futures_util::future::join_all;
use tokio::join;
use tokio::time::{Instant, sleep, timeout};

use self::fixture::{Fixture, assert_fails, assert_pending, within};
use crate::ErrorKind::{Busy, Denied, TimedOut, Unavailable};
use crate::simulation::engine::rig::{Waiter, ends_within, hold, release};
use crate::simulation::ms;
use crate::simulation::world::Layout::{self, Cluster, Quorum, Sentinel, Standalone};
use crate::simulation::world::{Failover, Fault, Host, OldConnections, Process, Trace};
use crate::{Ack, Client, ErrorKind, HoldState, Lock, LostReason, Outcome};

/// Enough for a few round trips, and too short for a poll or a timeout.
const MOMENT: Duration = ms(100);
const SECOND: Duration = ms(1_000);
/// The default lease.
const LEASE: Duration = ms(30_000);
/// A lease whose expiry and renewals come too late to make a test pass.
const LONG: Duration = ms(600_000);
