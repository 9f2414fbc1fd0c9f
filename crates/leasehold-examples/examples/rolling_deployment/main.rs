//! Replaces all three instances of a service with `SIGTERM`, while a scheduled job runs for 40 s. It fails unless:
//!
//! 1. every request to the service succeeds;
//! 2. the job is handed over, writes each page once, and finishes once;
//! 3. no two leaders overlap;
//! 4. no instance logs a warning.
//!
//! It also prints the longest gap between two leaders.
//!
//! ```text
//! cargo run --example rolling_deployment                        # starts a temporary server
//! cargo run --example rolling_deployment -- --sentinel          # starts a primary, a replica and three Sentinels
//! cargo run --example rolling_deployment -- redis://127.0.0.1   # uses your server
//! ```
//!
//! With `-p leasehold-examples`, add `--features web`.
//!
//! `service.rs` is the application code, with the `main` of "Shutdown and deployment" in the manual. The other files stand
//! for the platform and the service's users, and check the result.

mod outcome;
mod scenario;
mod service;
mod traffic;
mod warnings;

use std::env;
use std::error::Error;
use std::time::Duration;

use leasehold_examples::{replica, server_from_args};
use leasehold_testkit::{Sentinel, Server};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Sentinel's default for `down-after-milliseconds`.
const DOWN_AFTER: Duration = Duration::from_secs(30);

#[tokio::main]
async fn main() -> Result<()> {
    if let Some(name) = replica::name() {
        warnings::report_to_parent()?;
        return service::main(&name).await;
    }
    if env::args().nth(1).is_some_and(|argument| argument == "--sentinel") {
        let nodes = Server::builder().acl("~* &* +@all");
        let group = Sentinel::builder().nodes(nodes).down_after(DOWN_AFTER).start().await;
        let group = group.ok_or("this example needs a redis-server or valkey-server binary")?;
        return scenario::run(&group.url()).await;
    }
    let (url, _server) = server_from_args().await?;
    scenario::run(&url).await
}
