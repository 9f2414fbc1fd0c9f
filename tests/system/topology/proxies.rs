//! Proxies and imitations of hosted services, with no topology option in the URL.

use std::time::Duration;

use leasehold::{Ack, Client, ClientBuilder, ErrorKind, Guard, Outcome, Topology};
use leasehold_testkit::{ACL_RULE, Proxy, Restriction, Server, VirtualCluster, eventually, scale_timeout};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{Limited, acquire_free};
use tokio::task::JoinSet;

use crate::support::{SEVERAL_RENEWALS, SHORT};

const TIMEOUT: Duration = Duration::from_secs(20);

/// A lease whose expiry cannot be what lets a waiter acquire.
const LONG_LEASE: Duration = Duration::from_secs(600);

/// A server behind a restricted proxy.
enum Service {
    Standalone(Box<Server>, Proxy),
    Cluster(VirtualCluster),
}

impl Service {
    async fn standalone(restrictions: &[Restriction]) -> Self {
        let server = Server::dedicated().await;
        let proxy = Proxy::restricted(&server, restrictions);
        Self::Standalone(Box::new(server), proxy)
    }

    async fn cluster(restrictions: &[Restriction]) -> Option<Self> {
        VirtualCluster::start(Server::builder(), restrictions).await.map(Self::Cluster)
    }

    fn server(&self) -> &Server {
        match self {
            Self::Standalone(server, _) => server,
            Self::Cluster(cluster) => cluster.node(),
        }
    }

    fn proxy(&self) -> &Proxy {
        match self {
            Self::Standalone(_, proxy) => proxy,
            Self::Cluster(cluster) => cluster.proxy(),
        }
    }

    fn builder(&self) -> ClientBuilder {
        Client::builder(&self.proxy().url()).prefix(self.server().prefix())
    }

    async fn client(&self, lease: Duration) -> Client {
        self.builder().lease(lease).connect().await.unwrap()
    }

    /// Returns whether the server has shard channels, which Redis 7 introduced.
    fn has_shard_channels(&self) -> bool {
        !self.server().version().starts_with("redis 6.")
    }
}

fn names() -> impl Iterator<Item = String> {
    (0..40).map(|n| format!("job:{n}"))
}

async fn assert_busy(client: &Client, names: impl IntoIterator<Item = String>) {
    for name in names {
        assert!(client.lock(&name).unwrap().no_wait().acquire().await.is_busy(), "{name} has two holders");
    }
}

/// Keeps 40 holds in different slots through several renewals, and releases them concurrently.
async fn assert_many_holds_are_kept(service: &Service, client: &Client, guards: Vec<Guard>) {
    tokio::time::sleep(SEVERAL_RENEWALS).await;
    assert!(guards.iter().all(|guard| guard.is_held()), "{guards:?}");
    assert_busy(client, names()).await;
    for outcome in guards.into_iter().map(Guard::release).collect::<JoinSet<_>>().join_all().await {
        assert_eq!(outcome.unwrap(), Outcome::Released);
    }
    Inspector::on(service.server()).await.wait_until_clean(TIMEOUT).await;
}

async fn assert_concurrent_acquisitions_work(service: &Service) -> Client {
    let client = service.client(SHORT).await;
    let locks = names().map(|name| client.lock(&name).unwrap());
    let guards = locks.map(|lock| async move { acquire_free(&lock).await }).collect::<JoinSet<_>>();
    assert_many_holds_are_kept(service, &client, guards.join_all().await).await;
    client
}

async fn assert_multi_locks_work(service: &Service) {
    let one = service.client(LONG_LEASE).await;
    let two = service.client(LONG_LEASE).await;
    let all = one.all(names().take(3)).unwrap();
    let guard = all.no_wait().acquire().await.unwrap();
    assert_busy(&two, names().take(3)).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);

    let last = acquire_free(&two.lock("job:2").unwrap()).await;
    assert!(all.no_wait().acquire().await.is_busy());
    for name in names().take(2) {
        assert!(two.lock(&name).unwrap().inspect().await.unwrap().is_free(), "a busy attempt kept {name}");
    }
    assert_eq!(last.release().await.unwrap(), Outcome::Released);
}

/// Passes a lock back and forth between two clients. With `expect_polling`, the last release waits until
/// the waiter is registered as polling. The earlier ones do not wait for the client to find out that it must poll.
async fn pass_a_lock_around(service: &Service, turns: usize, expect_polling: bool) {
    let clients = [service.client(LONG_LEASE).await, service.client(LONG_LEASE).await];
    let mut inspector = Inspector::on(service.server()).await;
    let mut guard = acquire_free(&clients[0].lock("a").unwrap()).await;
    for turn in 1..=turns {
        let lock = clients[turn % 2].lock("a").unwrap();
        let waiter = tokio::spawn(async move { lock.acquire().await.unwrap() });
        inspector.wait_for_queue_len("a", 1).await;
        if expect_polling && turn == turns {
            let waiters = inspector.side_key("a", "waiters");
            eventually("the waiter polls", TIMEOUT, async || {
                let entries = inspector.admin.call(&["HVALS", &waiters]).await.texts();
                entries.iter().any(|entry| entry.split(' ').nth(1) == Some("p"))
            })
            .await;
        }
        let token = guard.token();
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        let acquired = tokio::time::timeout(scale_timeout(TIMEOUT), waiter).await;
        guard = acquired.unwrap_or_else(|_| panic!("waiter {turn} did not acquire the lock")).unwrap();
        assert!(guard.token().sequence() > token.sequence());
    }
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

async fn assert_acknowledgement_is_refused(builder: impl Fn() -> ClientBuilder) {
    for (ack, command) in [(Ack::replicas(1), "WAIT"), (Ack::fsync(1), "WAITAOF")] {
        let error = builder().acknowledge(ack).connect().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Invalid, "{error}");
        assert!(error.to_string().contains(command), "{error}");
    }
}

#[tokio::test]
async fn concurrent_acquisitions_detect_a_proxy_that_enforces_slots() {
    let service = Service::standalone(&[Restriction::OneSlot]).await;
    let client = assert_concurrent_acquisitions_work(&service).await;
    assert!(service.proxy().rejections() > 0);
    assert_eq!(client.topology(), Topology::Proxy);
}

#[tokio::test]
async fn renewals_detect_a_proxy_that_enforces_slots() {
    let service = Service::standalone(&[Restriction::OneSlot]).await;
    let client = service.client(SHORT).await;
    let mut guards = Vec::new();
    for name in names() {
        guards.push(acquire_free(&client.lock(&name).unwrap()).await);
    }
    assert_many_holds_are_kept(&service, &client, guards).await;
    assert!(service.proxy().rejections() > 0);
    assert_eq!(client.topology(), Topology::Proxy);
}

#[tokio::test]
async fn a_multi_lock_detects_a_proxy_that_enforces_slots() {
    let service = Service::standalone(&[Restriction::OneSlot]).await;
    assert_multi_locks_work(&service).await;
    assert_eq!(service.proxy().rejections(), 1, "the client remembers the first CROSSSLOT");
}

#[tokio::test]
async fn a_client_that_is_told_about_the_proxy_never_mixes_slots() {
    let service = Service::standalone(&[Restriction::OneSlot]).await;
    let client = service.builder().topology(Topology::Proxy).connect().await.unwrap();
    let guard = client.all(names()).unwrap().acquire().await.unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_eq!(service.proxy().rejections(), 0);
}

#[tokio::test]
async fn waiters_poll_if_a_proxy_hides_subscribers() {
    pass_a_lock_around(&Service::standalone(&[Restriction::HiddenSubscribers]).await, 6, true).await;
}

#[tokio::test]
async fn waiters_poll_if_a_cluster_proxy_hides_subscribers() {
    let Some(service) = Service::cluster(&[Restriction::HiddenSubscribers]).await else { return };
    pass_a_lock_around(&service, 6, true).await;
}

#[tokio::test]
async fn waiters_poll_if_a_proxy_refuses_pub_sub() {
    let service = Service::standalone(&[Restriction::NO_PUB_SUB]).await;
    pass_a_lock_around(&service, 2, true).await;
    assert!(service.proxy().rejections() > 0);
}

#[tokio::test]
async fn waiters_poll_if_a_cluster_denies_ssubscribe() {
    let node = Server::builder().acl(&ACL_RULE.replace("+ssubscribe", ""));
    let Some(cluster) = VirtualCluster::start(node, &[]).await else { return };
    pass_a_lock_around(&Service::Cluster(cluster), 2, true).await;
}

#[tokio::test]
async fn acknowledgement_is_invalid_if_a_proxy_refuses_wait() {
    let service = Service::standalone(&[Restriction::NO_WAIT]).await;
    assert_acknowledgement_is_refused(|| service.builder()).await;
}

#[tokio::test]
async fn acknowledgement_is_invalid_if_the_acl_denies_wait() {
    let rule = ACL_RULE.replace("+waitaof", "").replace("+wait", "");
    let server = Server::builder().acl(&rule).start().await;
    assert_acknowledgement_is_refused(|| leasehold_tests::client_builder(&server)).await;
}

#[tokio::test]
async fn locks_and_pushes_work_on_an_imitation_of_elasticache_serverless() {
    let Some(service) = VirtualCluster::serverless().await.map(Service::Cluster) else { return };
    assert_eq!(assert_concurrent_acquisitions_work(&service).await.topology(), Topology::Cluster);
    assert_multi_locks_work(&service).await;
    assert_acknowledgement_is_refused(|| service.builder()).await;
    if service.has_shard_channels() {
        assert_grants_are_pushed(&service).await;
    }
}

#[tokio::test]
async fn locks_work_on_a_cluster_without_client_commands() {
    let missing = Restriction::UnknownCommands(&["CLIENT ID", "CLIENT TRACKING", "CLIENT CACHING"]);
    let Some(service) = Service::cluster(&[missing]).await else { return };
    assert_concurrent_acquisitions_work(&service).await;
    assert!(service.proxy().rejections() > 0);
    if service.has_shard_channels() {
        assert_grants_are_pushed(&service).await;
    }
}

async fn assert_grants_are_pushed(service: &Service) {
    let before = service.proxy().counts().pushes;
    eventually("a grant is pushed", TIMEOUT, async || {
        pass_a_lock_around(service, 6, false).await;
        service.proxy().counts().pushes > before
    })
    .await;
}
