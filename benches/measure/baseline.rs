//! Baselines: records the library's script calls and replays them through a Redis client with the same
//! settings.

use std::time::Duration;

use fred::bytes::Bytes;
use fred::clients::Client as FredClient;
use fred::interfaces::ClientLike;
use fred::types::config::Config;
use fred::types::{Builder, ClusterHash, CustomCommand, Resp3Frame, RespVersion, Value};
use leasehold_testkit::{Reply, Server};
use redis::aio::MultiplexedConnection;

use super::failure::Failure;

const SCRIPT: &str = "EVALSHA";

/// A command and its arguments.
#[derive(Debug, Clone)]
pub(crate) struct Call(&'static str, Vec<String>);

impl Call {
    /// Creates an `EVALSHA` call from the script's hash, the number of keys, the keys and the arguments.
    pub(crate) fn new(arguments: impl Into<Vec<String>>) -> Self {
        Self(SCRIPT, arguments.into())
    }

    /// Returns a copy for another lock name.
    pub(crate) fn with_name(&self, old: &str, new: &str) -> Self {
        Self(self.0, self.1.iter().map(|argument| argument.replace(old, new)).collect())
    }

    /// Returns a copy that calls another script.
    pub(crate) fn with_script(&self, sha: &str) -> Self {
        let arguments = self.1.iter().skip(1).cloned();
        Self(SCRIPT, [sha.to_owned()].into_iter().chain(arguments).collect())
    }

    /// Returns a copy with the last argument replaced.
    pub(crate) fn with_last(&self, argument: String) -> Self {
        let arguments = self.1.iter().take(self.1.len().saturating_sub(1)).cloned();
        Self(self.0, arguments.chain([argument]).collect())
    }

    /// Sends the call through fred, the client that the library uses.
    pub(crate) async fn send(&self, fred: &FredClient) -> Result<Value, Failure> {
        let command = CustomCommand::new_static(self.0, ClusterHash::FirstKey, false);
        Ok(fred.custom(command, self.1.clone()).await?)
    }

    /// Sends the call through redis-rs.
    pub(crate) async fn send_with_redis_rs(&self, connection: &MultiplexedConnection) -> Result<(), Failure> {
        let mut command = redis::cmd(self.0);
        command.arg(&self.1);
        command.query_async::<redis::Value>(&mut connection.clone()).await?;
        Ok(())
    }
}

/// The cheapest call that fred can make: the arguments are built once and the reply is not decoded. A real
/// lock cannot do this, because its owner ID changes on every acquire.
#[derive(Clone)]
pub(crate) struct PrebuiltCall(&'static str, Vec<Bytes>);

impl PrebuiltCall {
    pub(crate) fn new(call: &Call) -> Self {
        Self(call.0, call.1.iter().cloned().map(Bytes::from).collect())
    }

    pub(crate) async fn send(&self, fred: &FredClient) -> Result<(), Failure> {
        let command = CustomCommand::new_static(self.0, ClusterHash::FirstKey, false);
        match fred.custom_raw(command, self.1.clone()).await? {
            Resp3Frame::SimpleError { data, .. } => Err(data.to_string().into()),
            _ => Ok(()),
        }
    }
}

/// Runs `work` and returns the script calls that the server received, in order.
pub(crate) async fn record_calls(
    server: &Server,
    work: impl Future<Output = Result<(), Failure>>,
) -> Result<Vec<Call>, Failure> {
    let mut admin = server.admin().await;
    admin.call(&["SLOWLOG", "RESET"]).await;
    admin.call(&["CONFIG", "SET", "slowlog-log-slower-than", "0"]).await;
    let result = work.await;
    admin.call(&["CONFIG", "SET", "slowlog-log-slower-than", "-1"]).await;
    result?;
    let entries = admin.call(&["SLOWLOG", "GET", "128"]).await.array();
    let arguments = entries.iter().rev().filter_map(|entry| entry.array().get(3).map(Reply::texts));
    let calls = arguments.filter(|arguments| {
        arguments.first().is_some_and(|argument| argument.eq_ignore_ascii_case("evalsha"))
    });
    Ok(calls.map(|arguments| Call::new(&arguments[1..])).collect())
}

/// Returns the calls of the simplest lock, as in rslock: `SET NX`, and a script that compares and deletes.
pub(crate) async fn simple_lock(server: &Server, name: &str) -> [Call; 2] {
    const UNLOCK: &str =
        "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0";
    let sha = server.admin().await.call(&["SCRIPT", "LOAD", UNLOCK]).await.text();
    let call =
        |command, arguments: &[&str]| Call(command, arguments.iter().map(ToString::to_string).collect());
    let (key, value) = (format!("{}:plain:{name}", server.prefix()), "twenty bytes, random");
    [call("SET", &[&key, value, "NX", "PX", "30000"]), call(SCRIPT, &[&sha, "1", &key, value])]
}

/// Connects a fred client for commands, with the library's settings.
pub(crate) async fn raw_client(server: &Server) -> Result<FredClient, Failure> {
    connect(server, RespVersion::RESP2).await
}

/// Connects a fred client for Pub/Sub, with the library's settings.
pub(crate) async fn subscriber(server: &Server) -> Result<FredClient, Failure> {
    connect(server, RespVersion::RESP3).await
}

async fn connect(server: &Server, version: RespVersion) -> Result<FredClient, Failure> {
    let config = Config { version, ..Config::from_url(&server.url())? };
    let fred = Builder::from_config(config)
        .with_connection_config(|connection| {
            connection.tcp.nodelay = Some(true);
            connection.max_command_attempts = 1;
        })
        .with_performance_config(|performance| performance.default_command_timeout = Duration::from_secs(10))
        .build()?;
    fred.init().await?;
    Ok(fred)
}
