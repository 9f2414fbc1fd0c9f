//! A long export that saves fenced checkpoints, stops when its lock is lost, and resumes on another instance.
//!
//! The first holder is killed, and the second is paused for longer than its lease. Each page is still written once.
//!
//! ```text
//! cargo run -p leasehold-examples --example export                        # starts a temporary server
//! cargo run -p leasehold-examples --example export -- redis://127.0.0.1   # uses your server
//! ```
//!
//! `docs/examples/export.rs` is the application code. `scenario.rs` only interrupts the processes and checks the
//! result. It needs the Unix command `kill`.

mod scenario;
#[path = "../../../../docs/examples/export.rs"]
mod service;

use std::error::Error;

use leasehold_examples::{replica, server_from_args};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let (url, _server) = server_from_args().await?;
    match replica::name() {
        Some(name) => scenario::instance(&url, &name).await,
        None => scenario::run(&url).await,
    }
}
