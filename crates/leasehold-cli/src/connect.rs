//! Connections: a library client for lock operations, and raw connections for commands that the library does not
//! offer, such as `SCAN` and `INFO`. A raw connection goes to one server and follows no redirections.

use std::io;
use std::pin::pin;
use std::time::Duration;

use fred::clients::Client as RedisClient;
use fred::error::ErrorKind;
use fred::interfaces::ClientLike as _;
use fred::types::config::{Config, ConnectionConfig, Options, PerformanceConfig, TcpConfig};
use fred::types::{Builder, ClusterHash, ConnectHandle, CustomCommand, RespVersion, Value};
use leasehold::{Client, ConnectionInfo, Topology};

use crate::exit::{self, Failure};
use crate::settings::Settings;

/// Connects a library client, without retrying.
pub(crate) async fn client(settings: &Settings) -> Result<Client, Failure> {
    settings.builder().connect().await.map_err(failure)
}

/// Converts an error from connecting.
pub(crate) fn failure(error: leasehold::Error) -> Failure {
    match error.kind() {
        // `Settings` has checked the timeout, and every other setting that can be invalid comes from the URL.
        leasehold::ErrorKind::Invalid => Failure { code: exit::CONFIG, ..Failure::from(error) },
        _ => Failure::from(error),
    }
}

/// Returns the timeout for connecting, and for each command, on a raw connection. Unlike the library's
/// timeouts it does not adapt to a slow link, so its default is generous.
pub(crate) fn raw_timeout(settings: &Settings) -> Duration {
    settings.timeout.unwrap_or(Duration::from_secs(10))
}

/// Returns the topology and the current primaries.
///
/// If the library refuses the server that the URL names, such as a replica, that server is returned: a raw
/// connection may still work.
pub(crate) async fn discover(settings: &Settings) -> Result<(Topology, Vec<ConnectionInfo>), Failure> {
    let error = match settings.builder_for_reading().connect().await {
        Ok(client) => return Ok((client.topology(), client.primaries().await?)),
        Err(error) => error,
    };
    let url = settings.url();
    let timed_out = error.kind() == leasehold::ErrorKind::TimedOut;
    let sent_nothing = error.phase().is_none();
    let names_one_server = !matches!(url.topology(), Topology::Sentinel | Topology::Cluster);
    if timed_out || sent_nothing || !names_one_server {
        return Err(failure(error));
    }
    let Ok(connection) = raw(settings, url).await else {
        // The library explains I/O and TLS errors better.
        return Err(failure(error));
    };
    // A Sentinel accepts a raw connection, but has no locks. The library reports it with the same kind as a server that
    // is too old, which `doctor` can still check.
    if error.kind() == leasehold::ErrorKind::Invalid && is_sentinel(&connection).await {
        return Err(failure(error));
    }
    Ok((url.topology(), vec![url.clone()]))
}

/// Returns whether the server says that it is a Sentinel. Redis and Valkey use different names for the field.
async fn is_sentinel(connection: &RawConnection) -> bool {
    let reply = connection.call(&["INFO", "server"]).await;
    let info = reply.as_ref().ok().and_then(Value::as_str_lossy).unwrap_or_default();
    info.lines().any(|line| matches!(line, "redis_mode:sentinel" | "server_mode:sentinel"))
}

/// Opens a raw connection to `server`.
pub(crate) async fn raw(settings: &Settings, server: &ConnectionInfo) -> Result<RawConnection, Failure> {
    RawConnection::connect(settings.config(server)?, raw_timeout(settings)).await.map_err(|error| {
        let cause = match error.kind() {
            ErrorKind::Timeout => "timed out",
            ErrorKind::IO if has_io_kind(&error, io::ErrorKind::ConnectionRefused) => "connection refused",
            ErrorKind::IO | ErrorKind::Canceled | ErrorKind::Tls => "the connection failed",
            _ => return error.into(),
        };
        Failure::new(
            exit::UNAVAILABLE,
            format!("cannot connect to {}: {cause}{}", server.address(), announcer(settings, server)),
        )
    })
}

/// Returns whether an I/O error has this kind. fred discards the [`io::Error`], and keeps only its `Debug` text.
fn has_io_kind(error: &fred::error::Error, kind: io::ErrorKind) -> bool {
    error.details().contains(&format!("{kind:?}"))
}

/// Returns the code of an error reply, which the protocol defines as its first word. fred has no kind for most codes.
fn reply_code(error: &fred::error::Error) -> Option<&str> {
    error.details().trim_start_matches('-').split_whitespace().next()
}

/// Returns who announced an address that the URL does not contain, and the remedy, as the end of an error.
fn announcer(settings: &Settings, server: &ConnectionInfo) -> String {
    let url = settings.url();
    let (announcer, remedy) = match url.topology() {
        Topology::Sentinel => ("the Sentinel group", "SENTINEL MONITOR and replica-announce-ip"),
        _ if server.address() == url.address() => return String::new(),
        _ => ("the cluster", "cluster-announce-ip and cluster-announce-port"),
    };
    format!(
        "; if that server has failed, try again after the failover; {announcer} at {} announces this address: if that \
         server is running, announce a reachable one with {remedy}, or {}",
        url.address(),
        exit::NETWORK_ADVICE
    )
}

/// A connection for arbitrary commands. It closes when dropped.
pub(crate) struct RawConnection {
    client: RedisClient,
    task: ConnectHandle,
    timeout: Duration,
}

impl RawConnection {
    pub(crate) async fn connect(config: Config, timeout: Duration) -> Result<Self, fred::error::Error> {
        match Self::open(config.clone(), timeout).await {
            // Without a password, fred starts with `PING`, which a server that cannot save refuses. With RESP3, it
            // starts with `HELLO` instead.
            Err(error) if reply_code(&error) == Some("MISCONF") => {
                Self::open(Config { version: RespVersion::RESP3, ..config }, timeout).await
            }
            result => result,
        }
    }

    async fn open(config: Config, timeout: Duration) -> Result<Self, fred::error::Error> {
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
        Ok(self.while_open(pin!(self.client.with_options(&options).custom(command, arguments))).await??)
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.task.is_finished()
    }

    /// Runs `requests`, and fails if the connection ends first. fred would let a later command wait for its timeout.
    pub(crate) async fn while_open<T>(
        &self,
        mut requests: impl Future<Output = T> + Unpin,
    ) -> Result<T, Failure> {
        while !self.is_closed() {
            if let Ok(output) = tokio::time::timeout(Duration::from_millis(100), &mut requests).await {
                return Ok(output);
            }
        }
        Err(fred::error::Error::new_canceled().into())
    }
}

impl Drop for RawConnection {
    fn drop(&mut self) {
        self.task.abort();
    }
}
