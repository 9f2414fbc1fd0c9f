//! Tests against real clusters, Sentinels and replicas.

mod acknowledgement;
mod addresses;
mod certificates;
mod detection;
mod down;
mod election;
mod failover;
mod listing;
mod migration;
mod names;
mod reconfiguration;
mod refusals;
mod routing;
mod sentinel;
mod slots;
mod support;
pub(crate) mod workload;
