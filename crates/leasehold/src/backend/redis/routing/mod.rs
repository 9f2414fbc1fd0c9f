//! Sends each call to the primary that stores its lock.
//!
//! The router keeps one [node](super::node) per primary, and opens it on first use. A standalone server or a proxy is a
//! single node that never changes. For a [`cluster`] or a group of [Sentinels](sentinel), a task keeps the [`map`] of
//! primaries current.
//!
//! fred's own cluster mode mixes up replies after `ASK` and lets one dead primary block the others. Its Sentinel mode
//! stays on a replaced primary until the connection breaks.
//!
//! Every `Client` goes through the router, because a client may detect a cluster late, if it connects lazily or `INFO`
//! is hidden.
//!
//! The router follows a failover without checking the new primary's role. Every reply about ownership follows a write,
//! which a replica refuses. Servers are tested only when the epoch of a Sentinel's report is in doubt.

mod backend;
mod cluster;
mod connect;
mod detection;
mod fence;
mod map;
mod redirect;
mod scan;
mod sentinel;
mod slow_failover;
mod vote;
mod witness;

pub(crate) use backend::Router;
pub(crate) use map::MapAddress;
