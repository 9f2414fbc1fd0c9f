//! Real connections, through fred.
//!
//! fred's retries and reconnection are disabled. It would resend a script even after the future was dropped, and only
//! the engine knows when a request was first sent.
//!
//! fred closes a connection at `CLUSTERDOWN`, `NOAUTH` or `WRONGPASS`, and gives that error to every call in flight.
//! Such calls count as possibly run.
//!
//! Connections use RESP2. With RESP3, fred drops the invalidation for a flush and does not quote credentials.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use fred::bytes::Bytes;
use fred::clients::Client;
use fred::error::{Error, ErrorKind};
use fred::interfaces::{ClientLike, EventInterface, PubsubInterface, TrackingInterface};
use fred::types::client::Invalidation;
use fred::types::config::{Config, ConnectionConfig, Options, PerformanceConfig, Server, TcpConfig};
use fred::types::{Builder, ClusterHash, CustomCommand, Message, RespVersion, Value};
use futures_util::future::BoxFuture;
use leasehold_fencing::frame_to_value;
use tokio::sync::broadcast::Receiver;
use tokio::time::timeout;

use super::transport::{self, Answer, Command, Dialer, Request, Transport, TransportTask};
use super::{addresses, hang_up, lookup};
use crate::backend::redis::codec::error::is_reply;

pub(crate) struct FredDialer;

impl Dialer for FredDialer {
    /// Tries another of the host's addresses if one is unreachable or drops packets.
    fn dial<'a>(
        &'a self,
        config: &'a Config,
        limit: Duration,
    ) -> Request<'a, (transport::Client, TransportTask)> {
        Box::pin(async move {
            let Some(server) = lookup::named_server(config) else {
                return connect(config, None, limit).await;
            };
            let answer = timeout(limit, lookup::addresses(server)).await;
            let answer = answer.map_err(|_| Error::new(ErrorKind::Timeout, ""))??;
            let in_turn = async {
                let mut result = Err(Error::new(ErrorKind::IO, "the host name has no address"));
                for address in &answer {
                    result = connect(config, Some(*address), limit).await;
                    if !result.as_ref().is_err_and(is_unreachable) {
                        break;
                    }
                }
                result
            };
            let elsewhere = async {
                let address = addresses::avoid_silent(&answer, limit).await?;
                Some(connect(config, Some(address), limit).await)
            };
            tokio::select! {
                biased;
                result = Box::pin(in_turn) => result,
                Some(result) = Box::pin(elsewhere) => result,
            }
        })
    }

    fn look_up<'a>(&'a self, server: &'a Server) -> BoxFuture<'a, io::Result<Vec<SocketAddr>>> {
        Box::pin(lookup::addresses(server))
    }

    fn probe<'a>(&'a self, server: &'a Server, limit: Duration) -> BoxFuture<'a, Option<Answer>> {
        Box::pin(addresses::probe(server, limit))
    }

    fn closes_at_client_id<'a>(&'a self, config: &'a Config) -> BoxFuture<'a, bool> {
        Box::pin(async { hang_up::probe(config).await.unwrap_or(false) })
    }
}

/// Returns `true` if the operating system could not open the connection. Any later error comes from the server, and the
/// error of another address must not hide it.
fn is_unreachable(error: &Error) -> bool {
    // fred keeps only the `Debug` form of an I/O error.
    let details = error.details();
    let was_open =
        ["ConnectionReset", "ConnectionAborted", "BrokenPipe"].iter().any(|kind| details.contains(kind));
    details.starts_with("Os {") && !was_open
}

/// Connects, to `address` if the host name has been resolved to it.
///
/// Replaces fred's `init`, which leaves its task running if it is cancelled.
async fn connect(
    config: &Config,
    address: Option<SocketAddr>,
    limit: Duration,
) -> Result<(transport::Client, TransportTask), Error> {
    let pinned = address.map(|address| lookup::pin(config, address));
    let client = build_client(pinned.as_ref().unwrap_or(config), limit)?;
    let mut connected = client.reconnect_rx();
    let mut task = TransportTask::new(client.connect());
    tokio::select! {
        biased;
        Ok(_) = connected.recv() => Ok((Arc::new(FredTransport(client, address)), task)),
        ended = &mut task => Err(ended.ok().and_then(Result::err).unwrap_or_else(Error::new_canceled)),
    }
}

/// Builds an unconnected client. It has no reconnect policy, so its task ends with its connection, and no default
/// timeout, so every caller sets its own.
fn build_client(config: &Config, connect_timeout: Duration) -> Result<Client, Error> {
    let config = Config {
        // With RESP3, fred loses the invalidation message of a flush.
        version: RespVersion::RESP2,
        fail_fast: true,
        // The handshake selects the database; fred would spend a round trip on it.
        database: None,
        ..config.clone()
    };
    Builder::from_config(config)
        .set_performance_config(PerformanceConfig {
            broadcast_channel_capacity: transport::CHANNEL_CAPACITY,
            ..PerformanceConfig::default()
        })
        .set_connection_config(ConnectionConfig {
            connection_timeout: connect_timeout,
            internal_command_timeout: connect_timeout,
            // fred must not resend a script whose reply was lost.
            max_command_attempts: 1,
            reconnect_on_auth_error: true,
            // Unbounded, because a full queue also rejects fred's own reconnect command, which ends its task.
            max_command_buffer_len: 0,
            disable_cluster_health_check: true,
            tcp: TcpConfig {
                nodelay: Some(true),
                keepalive: Some(socket2::TcpKeepalive::new().with_time(Duration::from_secs(15))),
                ..TcpConfig::default()
            },
            ..ConnectionConfig::default()
        })
        .build()
}

/// A client, and the address to which its host name was resolved.
pub(super) struct FredTransport(pub(super) Client, pub(super) Option<SocketAddr>);

impl Transport for FredTransport {
    /// Sends a custom command, because fred ignores options in its own script calls.
    fn send(
        &self,
        command: &'static str,
        arguments: Vec<Bytes>,
        limit: Option<Duration>,
    ) -> Request<'_, Value> {
        Box::pin(async move {
            frame_to_value(self.0.with_options(&options(limit)).custom_raw(custom(command), arguments).await?)
        })
    }

    fn send_pipeline(
        &self,
        commands: Vec<Command>,
        limit: Duration,
    ) -> Request<'_, Vec<Result<Value, Error>>> {
        Box::pin(async move {
            let pipeline = self.0.pipeline().with_options(&options(Some(limit)));
            let count = commands.len();
            for (command, arguments) in commands {
                let _queued: Value = pipeline.custom(custom(command), arguments).await?;
            }
            let replies =
                timeout(limit, pipeline.try_all()).await.map_err(|_| Error::new(ErrorKind::Timeout, ""))?;
            // fred reports a failed connection as a single error.
            if replies.len() == count && replies.iter().all(is_reply) {
                return Ok(replies);
            }
            Err(replies.into_iter().find_map(Result::err).unwrap_or_else(Error::new_canceled))
        })
    }

    fn subscribe(&self, channels: Vec<String>) -> Request<'_, ()> {
        Box::pin(self.0.subscribe(channels))
    }

    fn subscribe_shard(&self, channel: String) -> Request<'_, ()> {
        Box::pin(self.0.ssubscribe(channel))
    }

    fn unsubscribe_shard(&self, channel: String) -> Request<'_, ()> {
        Box::pin(self.0.sunsubscribe(channel))
    }

    fn messages(&self) -> Receiver<Message> {
        self.0.message_rx()
    }

    fn invalidations(&self) -> Receiver<Invalidation> {
        self.0.invalidation_rx()
    }

    fn resolved_address(&self) -> Option<SocketAddr> {
        self.1
    }

    fn quit(&self) -> Request<'_, ()> {
        Box::pin(self.0.quit())
    }
}

fn options(limit: Option<Duration>) -> Options {
    // To fred, a timeout of zero means no limit.
    let timeout = limit.map(|limit| limit.max(Duration::from_millis(1)));
    Options { max_attempts: Some(1), timeout, ..Options::default() }
}

fn custom(command: &'static str) -> CustomCommand {
    CustomCommand::new_static(command, ClusterHash::FirstKey, false)
}

#[cfg(test)]
mod tests;
