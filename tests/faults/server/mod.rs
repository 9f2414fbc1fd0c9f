//! Server faults, injected while clients are in every phase of a hold's life cycle.
//!
//! These faults depend on fred or on an error reply of Redis. The simulation covers the others.

mod client_side;
mod connections;
mod data_loss;
mod harness;
mod outage;
mod refusals;
mod workload;
