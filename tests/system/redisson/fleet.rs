//! A server with the documented permissions for a mixed fleet, and the clients of both libraries.

use std::time::Duration;

use futures_util::future::join_all;
use leasehold::{Client, ClientBuilder};
use leasehold_testkit::redisson::{Jar, JavaClient, JavaKind, JavaLock, Jvm};
use leasehold_testkit::{ACL_RULE, Builder, Cluster, Server, eventually};

use crate::support::TIMEOUT;

/// The rule that `docs/reference/acl.md` adds for every mixed fleet.
const WAKE_RULE: &str = "&redisson_lock__channel:*";

/// The rules that it adds for the `redisson` option.
const OPTION_RULE: &str =
    "~redisson_lock_token:* ~redisson_lock_queue:* ~redisson_lock_alive:* ~redisson_lock_timeout:* +lindex";

/// Longer than any test, so that no waiter is woken by an expiry.
const LEASE: Duration = Duration::from_secs(600);

/// Whether leasehold's clients have the `redisson` option.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Setup {
    Default,
    WithOption,
}

impl Setup {
    fn server(self) -> Builder {
        let option = if self == Self::WithOption { OPTION_RULE } else { "" };
        Server::builder().dedicated().acl(format!("{ACL_RULE} {WAKE_RULE} {option}").trim_end())
    }
}

enum Servers {
    Standalone(Box<Server>),
    Cluster(Cluster),
}

pub(super) struct Fleet {
    pub(super) jar: Jar,
    jvm: &'static Jvm,
    setup: Setup,
    /// The key prefix of leasehold's clients. Without one, they log in as the unrestricted user.
    pub(super) prefix: String,
    servers: Servers,
}

impl Fleet {
    /// Runs `test` for both jars at once, each on its own server.
    pub(super) async fn standalone(setup: Setup, test: impl AsyncFn(Self)) {
        Self::run(setup, async || Some(Servers::Standalone(Box::new(setup.server().start().await))), test)
            .await;
    }

    /// Runs `test` for both jars at once, each on its own cluster.
    pub(super) async fn cluster(setup: Setup, test: impl AsyncFn(Self)) {
        let start = async || Cluster::builder().nodes(setup.server()).start().await.map(Servers::Cluster);
        Self::run(setup, start, test).await;
    }

    async fn run(setup: Setup, start: impl AsyncFn() -> Option<Servers>, test: impl AsyncFn(Self)) {
        let runs = [Jar::V3, Jar::V4].map(async |jar| {
            let jvm = tokio::task::spawn_blocking(move || Jvm::get(jar)).await.unwrap()?;
            test(Self { jar, jvm, setup, prefix: "t:".to_owned(), servers: start().await? }).await;
            Some(())
        });
        join_all(runs).await;
    }

    /// Returns the only server, or the first node.
    pub(super) fn server(&self) -> &Server {
        match &self.servers {
            Servers::Standalone(server) => server,
            Servers::Cluster(cluster) => &cluster.nodes()[0],
        }
    }

    pub(super) fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    pub(super) fn builder(&self) -> ClientBuilder {
        let url = if self.prefix.is_empty() { self.server().admin_url() } else { self.server().url() };
        let builder = Client::builder(&url).prefix(&self.prefix).lease(LEASE).command_timeout(TIMEOUT);
        if self.setup == Setup::WithOption { builder.redisson() } else { builder }
    }

    pub(super) async fn rust(&self) -> Client {
        self.builder().connect().await.unwrap()
    }

    pub(super) async fn java(&self) -> JavaClient {
        JavaClient::connect(self.jvm, self.server()).await
    }

    pub(super) fn java_lock(&self, java: &JavaClient, kind: JavaKind, name: &str) -> JavaLock {
        java.lock(kind, &self.key(name))
    }

    /// Waits until a Redisson client has subscribed to a channel of the lock.
    pub(super) async fn wait_for_java_waiter(&self, name: &str) {
        let key = self.key(name);
        let server = match &self.servers {
            Servers::Standalone(server) => server,
            Servers::Cluster(cluster) => cluster.primary_of(&key).await,
        };
        let mut admin = server.admin().await;
        eventually("Redisson waits", TIMEOUT, async || {
            for verb in ["CHANNELS", "SHARDCHANNELS"] {
                let reply = admin.call(&["PUBSUB", verb, "redisson_*"]).await;
                if reply.error().is_none() && reply.texts().iter().any(|channel| channel.contains(&key)) {
                    return true;
                }
            }
            false
        })
        .await;
    }
}
