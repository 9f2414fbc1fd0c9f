//! Connections to the server: a library client for lock operations, and a raw connection for commands that
//! the library does not offer, such as `SCAN` and `INFO`.

use std::time::Duration;

use fred::clients::Client as RedisClient;
use fred::error::ErrorKind;
use fred::interfaces::ClientLike as _;
use fred::types::config::{Config, ConnectionConfig, Options, PerformanceConfig, TcpConfig};
use fred::types::{Builder, ClusterHash, ConnectHandle, CustomCommand, Value};
use leasehold::{Client, ClientBuilder};

use crate::exit::{self, Failure};
use crate::settings::Settings;

/// Returns a builder for a library client with the user's settings.
pub(crate) fn builder(settings: &Settings) -> Result<ClientBuilder, Failure> {
    // The library only copies the configuration. This client never connects.
    let template = Builder::from_config(settings.server.clone()).build()?;
    let builder = Client::builder_from_fred(&template).prefix(&settings.prefix);
    Ok(match settings.timeout {
        Some(timeout) => builder.connect_timeout(timeout).command_timeout(timeout),
        None => builder,
    })
}

/// Connects a library client, without retrying.
pub(crate) async fn client(settings: &Settings) -> Result<Client, Failure> {
    Ok(builder(settings)?.connect().await?)
}

/// Returns the timeout for connecting, and for each command, on a raw connection. Unlike the library's
/// timeouts it does not adapt to a slow link, so its default is generous.
pub(crate) fn raw_timeout(settings: &Settings) -> Duration {
    settings.timeout.unwrap_or(Duration::from_secs(10))
}

/// Opens a raw connection to the configured server.
pub(crate) async fn raw(settings: &Settings) -> Result<RawConnection, Failure> {
    match RawConnection::connect(settings.server.clone(), raw_timeout(settings)).await {
        Ok(connection) => Ok(connection),
        Err(error) if *error.kind() == ErrorKind::Timeout => Err(Failure::new(
            exit::UNAVAILABLE,
            format!("cannot connect to {}: timed out", settings.address()),
        )),
        // fred describes I/O and TLS errors with `Debug` text. Repeat the attempt with the library, which
        // explains the cause.
        Err(error) => {
            let failure = Failure::from(error);
            Err(match client(settings).await {
                Err(explained) => Failure::new(failure.code, explained.text),
                Ok(_) => failure,
            })
        }
    }
}

/// A connection for arbitrary commands. It closes when dropped.
pub(crate) struct RawConnection {
    client: RedisClient,
    task: ConnectHandle,
    timeout: Duration,
}

impl RawConnection {
    pub(crate) async fn connect(config: Config, timeout: Duration) -> Result<Self, fred::error::Error> {
        let client = Builder::from_config(config)
            .set_performance_config(PerformanceConfig {
                default_command_timeout: timeout,
                ..Default::default()
            })
            .set_connection_config(ConnectionConfig {
                connection_timeout: timeout,
                internal_command_timeout: timeout,
                tcp: TcpConfig { nodelay: Some(true), ..Default::default() },
                ..Default::default()
            })
            .build()?;
        // There is no reconnect policy: after a disconnect, the next command fails.
        let task = client.init().await?;
        Ok(Self { client, task, timeout })
    }

    /// Sends one command, given as its name followed by its arguments.
    pub(crate) async fn call(&self, command_line: &[&str]) -> Result<Value, Failure> {
        let options = Options { max_attempts: Some(1), timeout: Some(self.timeout), ..Options::default() };
        let (name, arguments) = command_line.split_first().unwrap_or((&"PING", &[]));
        let command = CustomCommand::new(name.to_string(), ClusterHash::FirstKey, false);
        let arguments = arguments.iter().map(|argument| (*argument).into()).collect::<Vec<Value>>();
        Ok(self.client.with_options(&options).custom(command, arguments).await?)
    }

    /// Returns the underlying fred client.
    pub(crate) fn client(&self) -> RedisClient {
        self.client.clone()
    }
}

impl Drop for RawConnection {
    fn drop(&mut self) {
        self.task.abort();
    }
}
