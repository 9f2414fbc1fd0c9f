//! Connects a fred client or a fence to a test server.

use std::time::Duration;

use fred::clients::Client;
use fred::interfaces::ClientLike;
use fred::types::Builder;
use fred::types::config::{Config, ReconnectPolicy};
use leasehold_fencing::RedisFence;
use leasehold_testkit::Server;

/// Replaces the default timeout of a fence or an issuer, which a busy machine can exceed.
pub const TIMEOUT: Duration = Duration::from_secs(30);

pub async fn client(server: &Server) -> Client {
    client_at(&server.admin_url()).await
}

pub async fn client_at(url: &str) -> Client {
    let mut builder = Builder::from_config(Config::from_url(url).unwrap());
    builder.set_policy(ReconnectPolicy::new_constant(0, 20));
    builder.with_connection_config(|connection| connection.connection_timeout = Duration::from_secs(5));
    let client = builder.build().unwrap();
    client.init().await.unwrap();
    client
}

pub async fn fence(server: &Server, scope: &str) -> RedisFence {
    fence_at(&server.admin_url(), scope).await
}

pub async fn fence_at(url: &str, scope: &str) -> RedisFence {
    let client = leasehold::Client::builder(url).command_timeout(TIMEOUT).connect().await.unwrap();
    client.redis_fence(scope).unwrap().timeout(TIMEOUT)
}
