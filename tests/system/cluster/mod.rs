//! Tests against real clusters.

mod addresses;
mod certificates;
mod detection;
mod down;
mod election;
mod failover;
mod listing;
mod migration;
mod names;
mod routing;
mod slots;
