//! Holders whose processes are gone.

use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::{Relay, Server};
use leasehold_tests::kinds::{Hold, Kind};

/// The holder of `a` in a process that is gone: nothing that it says comes through any more.
pub(crate) struct Gone {
    _hold: Hold,
    _client: Client,
}

/// Somebody takes `a`, and is cut off for good.
pub(crate) async fn gone(server: &Server, kind: Kind, lease: Duration) -> Gone {
    let relay = Relay::to(server);
    let client = Client::builder(&relay.url()).prefix(server.prefix()).connect().await.unwrap();
    let hold = kind.of(&client, "a").fixed(lease).take().await;
    relay.refuse();
    relay.cut();
    Gone { _hold: hold, _client: client }
}
