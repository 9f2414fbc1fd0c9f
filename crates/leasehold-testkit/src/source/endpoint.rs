//! How to connect to a server, and how to wait until it is ready.

use std::time::{Duration, Instant};

use crate::admin::Admin;
use crate::error::Error;
use crate::user::{User, Users};
use crate::wait::scale_timeout;

/// The addresses, users and key prefix of a running server.
pub(crate) struct Endpoint {
    /// `host:port` without TLS.
    pub(crate) address: String,
    /// `host:port` with TLS.
    pub(crate) tls_address: Option<String>,
    /// The path of the Unix socket.
    pub(crate) socket: Option<String>,
    pub(crate) prefix: String,
    pub(crate) users: Users,
}

impl Endpoint {
    /// Returns the endpoint of a server on the loopback interface, without a Unix socket.
    pub(super) fn loopback(port: u16, tls_port: Option<u16>, prefix: &str, users: Users) -> Self {
        let address = |port| format!("127.0.0.1:{port}");
        let tls_address = tls_port.map(address);
        let prefix = prefix.to_owned();
        Self { address: address(port), tls_address, socket: None, prefix, users }
    }
}

/// Waits until the server at `address` replies to `PING`. Fails early if `exit_error` reports that it has exited.
pub(super) async fn wait_until_ready(
    address: &str,
    user: &User,
    mut exit_error: impl AsyncFnMut() -> Option<Error>,
) -> Result<(), Error> {
    let timeout = scale_timeout(Duration::from_secs(30));
    let start = Instant::now();
    loop {
        let failure = match Admin::connect(address, &user.name, &user.password).await {
            Ok(mut admin) => match admin.try_call(&["PING"]).await {
                Ok(reply) if reply.error().is_none() => return Ok(()),
                Ok(reply) => format!("{reply:?}"),
                Err(error) => error.to_string(),
            },
            Err(error) => error.to_string(),
        };
        if let Some(error) = exit_error().await {
            return Err(error);
        }
        if start.elapsed() > timeout {
            return Err(Error::new(format!("{address} does not respond: {failure}")));
        }
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}
