//! Futures that are dropped, at every point, and replies that never come: nothing is left.

mod after_close;
mod again;
mod polls;
mod releases;
mod replies;
mod slow;
mod storm;

use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::{Relay, Server, eventually};
use leasehold_tests::cancel::{Cut, poll_up_to};
use tokio::runtime::Handle;

/// For what is undone by a command; far below the lease of 30 s, whose end would hide that it was not.
const SOON: Duration = Duration::from_secs(10);

/// This runtime's tasks, after those that are about to end.
async fn tasks_are(before: usize) {
    let tasks = || Handle::current().metrics().num_alive_tasks();
    let what = format!("{before} tasks and not more, but there are {}", tasks());
    eventually(&what, SOON, async || tasks() <= before).await;
}

/// A client behind a relay.
async fn relayed(server: &Server, command_timeout: Duration) -> (Relay, Client) {
    let relay = Relay::to(server);
    let options = Client::builder(&relay.url()).prefix(server.prefix());
    let client = options.command_timeout(command_timeout).connect().await.unwrap();
    (relay, client)
}
