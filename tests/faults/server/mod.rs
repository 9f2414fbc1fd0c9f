//! What can happen to a server, while clients are in every phase of a hold's life.

mod client_side;
mod connections;
mod lost;
mod outage;
mod refused;
mod stage;
