//! Connects a fred client to a test server.

use std::time::Duration;

use fred::clients::Client;
use fred::interfaces::ClientLike;
use fred::types::Builder;
use fred::types::config::{Config, ReconnectPolicy};
use leasehold_testkit::Server;

/// Replaces the default timeout of a fence or an issuer, which a busy machine can exceed.
pub const TIMEOUT: Duration = Duration::from_secs(30);

pub async fn client(server: &Server) -> Client {
    client_at(&server.admin_url()).await
}

/// Keeps fred's default of three attempts per command, which the fence must override.
pub async fn client_at(url: &str) -> Client {
    let mut builder = Builder::from_config(Config::from_url(url).unwrap());
    builder.set_policy(ReconnectPolicy::new_constant(0, 20));
    builder.with_connection_config(|connection| connection.connection_timeout = Duration::from_secs(5));
    let client = builder.build().unwrap();
    client.init().await.unwrap();
    client
}
