//! Tests against real Sentinels and the servers that they monitor.

mod addresses;
mod detection;
mod failover;
mod reconfiguration;
