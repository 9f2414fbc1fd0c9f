//! Tests against real primaries and their replicas.

mod acknowledgement;
mod counting;
mod deployment;
mod failover;
mod fenced_writes;
mod holds;
mod lost_replica;
mod refusals;
mod rolling_restart;
