//! Chooses the server that an example connects to.

use std::env;

use leasehold_testkit::{Error, Server};

/// Returns the URL in the first command-line argument or in `LEASEHOLD_URL`. If there is neither, starts a temporary
/// server, which runs until the returned handle is dropped.
///
/// # Errors
/// If a temporary server is needed and cannot be started.
pub async fn server_from_args() -> Result<(String, Option<Server>), Error> {
    server_from_url(env::args().nth(1)).await
}

/// Like [`server_from_args`], with `url` in place of the command-line argument.
///
/// # Errors
/// If a temporary server is needed and cannot be started.
pub async fn server_from_url(url: Option<String>) -> Result<(String, Option<Server>), Error> {
    if let Some(url) = url.or_else(|| env::var("LEASEHOLD_URL").ok()) {
        return Ok((url, None));
    }
    let server = Server::builder().dedicated().try_start().await?;
    Ok((server.admin_url(), Some(server)))
}
