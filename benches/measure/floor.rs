//! The floor: what the library itself sent, sent again as it was, by a client with the same settings.

use std::time::Duration;

use fred::bytes::Bytes;
use fred::clients::Client as Fred;
use fred::interfaces::ClientLike;
use fred::types::config::Config;
use fred::types::{Builder, ClusterHash, CustomCommand, Resp3Frame, RespVersion, Value};
use leasehold_testkit::{Reply, Server};
use redis::aio::MultiplexedConnection;

use super::Failure;

const SCRIPT: &str = "EVALSHA";

/// One call as the server saw it: its command, and the words behind that.
#[derive(Debug, Clone)]
pub(crate) struct Call(&'static str, Vec<String>);

impl Call {
    /// Of the script's hash, the number of keys, the keys and the arguments.
    pub(crate) fn new(words: impl Into<Vec<String>>) -> Self {
        Self(SCRIPT, words.into())
    }

    /// The same for another lock.
    pub(crate) fn with_name(&self, old: &str, new: &str) -> Self {
        Self(self.0, self.1.iter().map(|word| word.replace(old, new)).collect())
    }

    /// The same for another script.
    pub(crate) fn with_script(&self, sha: &str) -> Self {
        let words = self.1.iter().skip(1).cloned();
        Self(SCRIPT, [sha.to_owned()].into_iter().chain(words).collect())
    }

    /// The same with another last word.
    pub(crate) fn with_last(&self, word: String) -> Self {
        let words = self.1.iter().take(self.1.len().saturating_sub(1)).cloned();
        Self(self.0, words.chain([word]).collect())
    }

    /// Sends it by the library's client.
    pub(crate) async fn send(&self, fred: &Fred) -> Result<Value, Failure> {
        let command = CustomCommand::new_static(self.0, ClusterHash::FirstKey, false);
        Ok(fred.custom(command, self.1.clone()).await?)
    }

    /// Sends it by another client.
    pub(crate) async fn send_by_redis(&self, connection: &MultiplexedConnection) -> Result<(), Failure> {
        let mut command = redis::cmd(self.0);
        command.arg(&self.1);
        command.query_async::<redis::Value>(&mut connection.clone()).await?;
        Ok(())
    }
}

/// A call by the cheapest way that fred has: its words are made once, and its reply is not read. No lock can do that, whose
/// owner is another each time.
#[derive(Clone)]
pub(crate) struct Canned(&'static str, Vec<Bytes>);

impl Canned {
    pub(crate) fn of(call: &Call) -> Self {
        Self(call.0, call.1.iter().cloned().map(Bytes::from).collect())
    }

    pub(crate) async fn send(&self, fred: &Fred) -> Result<(), Failure> {
        let command = CustomCommand::new_static(self.0, ClusterHash::FirstKey, false);
        match fred.custom_raw(command, self.1.clone()).await? {
            Resp3Frame::SimpleError { data, .. } => Err(data.to_string().into()),
            _ => Ok(()),
        }
    }
}

/// The script calls that the server got while `work` ran, the first one first.
pub(crate) async fn recorded(
    server: &Server,
    work: impl Future<Output = Result<(), Failure>>,
) -> Result<Vec<Call>, Failure> {
    let mut admin = server.admin().await;
    admin.call(&["SLOWLOG", "RESET"]).await;
    admin.call(&["CONFIG", "SET", "slowlog-log-slower-than", "0"]).await;
    let done = work.await;
    admin.call(&["CONFIG", "SET", "slowlog-log-slower-than", "-1"]).await;
    done?;
    let entries = admin.call(&["SLOWLOG", "GET", "128"]).await.array();
    let words = entries.iter().rev().filter_map(|entry| entry.array().get(3).map(Reply::texts));
    let calls = words.filter(|words| words.first().is_some_and(|word| word.eq_ignore_ascii_case("evalsha")));
    Ok(calls.map(|words| Call::new(&words[1..])).collect())
}

/// The plainest lock there is, as rslock has it: one `SET`, and a script that deletes what is still its own.
pub(crate) async fn plainest(server: &Server, name: &str) -> [Call; 2] {
    const UNLOCK: &str =
        "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0";
    let sha = server.admin().await.call(&["SCRIPT", "LOAD", UNLOCK]).await.text();
    let call = |command, words: &[&str]| Call(command, words.iter().map(ToString::to_string).collect());
    let (key, value) = (format!("{}:plain:{name}", server.prefix()), "twenty bytes, random");
    [call("SET", &[&key, value, "NX", "PX", "30000"]), call(SCRIPT, &[&sha, "1", &key, value])]
}

/// A client for commands, with the library's settings.
pub(crate) async fn bare(server: &Server) -> Result<Fred, Failure> {
    connected(server, RespVersion::RESP2).await
}

/// A client for pushes, with the library's settings.
pub(crate) async fn subscriber(server: &Server) -> Result<Fred, Failure> {
    connected(server, RespVersion::RESP3).await
}

async fn connected(server: &Server, version: RespVersion) -> Result<Fred, Failure> {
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
