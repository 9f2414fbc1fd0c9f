//! Support code for the programs in `examples/`: a temporary server, and child processes that act as the instances of
//! a service. Applications need none of it.

pub mod replica;
mod server;

pub use server::{server_from_args, server_from_url};
