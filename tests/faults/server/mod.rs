//! Server faults, injected while clients are in every phase of a hold's life cycle.

mod client_side;
mod connections;
mod data_loss;
mod harness;
mod outage;
mod refusals;
