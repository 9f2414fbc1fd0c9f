//! Two ways to the server: the library for all that concerns locks, and a plain connection for what it
//! has no call for: walking over keys, and asking the server about itself.

use std::time::Duration;

use fred::clients::Client as Plain;
use fred::interfaces::ClientLike as _;
use fred::types::config::{ConnectionConfig, Options, PerformanceConfig, TcpConfig};
use fred::types::{Builder, ClusterHash, ConnectHandle, CustomCommand, Value};
use leasehold::{Client, ClientBuilder};

use crate::exit::Failure;
use crate::settings::Settings;

impl Settings {
    /// A client of locks, not connected yet.
    pub(crate) fn locks(&self) -> Result<ClientBuilder, Failure> {
        // Never connected: the library reads its configuration.
        let model = Builder::from_config(self.server.clone()).build()?;
        let builder = Client::builder_from_fred(&model).prefix(&self.prefix);
        Ok(match self.timeout {
            Some(timeout) => builder.connect_timeout(timeout).command_timeout(timeout),
            None => builder,
        })
    }

    /// The limit for connecting, and for each command, on a plain connection. Unlike the library's timeouts it
    /// does not adapt to a slow link, so its default is generous.
    pub(crate) fn plain_timeout(&self) -> Duration {
        self.timeout.unwrap_or(Duration::from_secs(10))
    }

    /// A client of locks, for one who only looks or who holds without a job.
    pub(crate) async fn connect(&self) -> Result<Client, Failure> {
        Ok(self.locks()?.connect().await?)
    }

    pub(crate) async fn plain(&self) -> Result<Server, Failure> {
        Server::connect(self.server.clone(), self.plain_timeout()).await
    }
}

/// A plain connection. It ends when this is dropped.
pub(crate) struct Server {
    client: Plain,
    task: ConnectHandle,
    within: Duration,
}

impl Server {
    pub(crate) async fn connect(
        config: fred::types::config::Config,
        within: Duration,
    ) -> Result<Self, Failure> {
        let client = Builder::from_config(config)
            .set_performance_config(PerformanceConfig {
                default_command_timeout: within,
                ..Default::default()
            })
            .set_connection_config(ConnectionConfig {
                connection_timeout: within,
                internal_command_timeout: within,
                tcp: TcpConfig { nodelay: Some(true), ..Default::default() },
                ..Default::default()
            })
            .build()?;
        // Without a policy it does not connect again: the next command says that the connection broke.
        let task = client.init().await?;
        Ok(Self { client, task, within })
    }

    /// One command, as `redis-cli` would send it.
    pub(crate) async fn call(&self, words: &[&str]) -> Result<Value, Failure> {
        let options = Options { max_attempts: Some(1), timeout: Some(self.within), ..Options::default() };
        let (name, arguments) = words.split_first().unwrap_or((&"PING", &[]));
        let command = CustomCommand::new(name.to_string(), ClusterHash::FirstKey, false);
        let arguments = arguments.iter().map(|word| (*word).into()).collect::<Vec<Value>>();
        Ok(self.client.with_options(&options).custom(command, arguments).await?)
    }

    /// The connection itself, for the calls of the library that want one.
    pub(crate) fn client(&self) -> Plain {
        self.client.clone()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.task.abort();
    }
}
