//! Fixed workloads with chosen faults.

mod hand_over;
mod handle;
mod load;
mod quorum;
mod recovery;
mod requests;
mod scene;
mod server;
