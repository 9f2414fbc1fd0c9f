//! Servers of a quorum that are reachable but whose ACL denies commands.

use std::time::Duration;

use leasehold::{Error, ErrorKind, Guard, Lock, Outcome, QuorumClient};
use leasehold_testkit::{Fault, Proxy, Server, eventually, scale_timeout};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::ms;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::TIMEOUT;

/// Long enough that no lease expires during a test.
const LEASE: Duration = Duration::from_secs(60);

/// One server and the proxy through which all clients reach it.
struct Member {
    server: Server,
    proxy: Proxy,
}

/// Three members, sorted by address as clients sort them. Waiters queue on the first one.
struct Servers(Vec<Member>);

impl Servers {
    async fn start() -> Self {
        let mut members = Vec::new();
        for _ in 0..3 {
            let server = Server::dedicated().await;
            // Otherwise the first acquisition would wait for the settle time.
            Inspector::on(&server).await.mark_settled().await;
            members.push(Member { proxy: Proxy::to(&server), server });
        }
        members.sort_by_key(|member| member.proxy.address());
        Self(members)
    }

    /// Connects a client whose default lease and settle time are `lease`.
    async fn client(&self, lease: Duration) -> QuorumClient {
        let client = QuorumClient::builder(self.0.iter().map(|member| member.proxy.url()));
        let client = client.prefix(self.0[0].server.prefix()).lease(lease).settle(lease);
        client.command_timeout(ms(5_000)).retry(ms(10), ms(100), ms(10)).connect().await.unwrap()
    }
}

async fn deny(Member { server, .. }: &Member) {
    assert_eq!(server.admin().await.call(&["ACL", "SETUSER", server.user(), "-@all"]).await.error(), None);
}

async fn wait_until_queued_or_refused(lock: &Lock, waiter: &JoinHandle<Result<Guard, Error>>) {
    eventually("the waiter is queued or refused", TIMEOUT, async || {
        waiter.is_finished() || lock.inspect().await.unwrap().held().is_some_and(|hold| hold.waiters() == 1)
    })
    .await;
}

/// Checks that a refusal by one server does not block a hand-over, and that a refusal by a majority is reported.
#[tokio::test]
async fn tolerates_one_server_denying_commands() {
    for nth in [0, 2] {
        let servers = Servers::start().await;
        let a = servers.client(LEASE).await;
        let b = servers.client(LEASE).await;
        let (a, contended) = (a.lock("a").unwrap(), b.lock("a").unwrap());
        let held = a.acquire().await.unwrap();
        deny(&servers.0[nth]).await;
        let waiter = tokio::spawn(async move { contended.acquire().await });
        wait_until_queued_or_refused(&a, &waiter).await;
        assert_eq!(held.release().await.unwrap(), Outcome::Released);
        let next =
            timeout(scale_timeout(TIMEOUT), waiter).await.expect("the lock was not handed over").unwrap();
        let next = next.unwrap_or_else(|error| panic!("server {nth}: {error}"));
        assert_eq!(next.release().await.unwrap(), Outcome::Released);
        // The client's push connection is now open, so this acquisition goes straight to the queue.
        let free = timeout(scale_timeout(TIMEOUT), b.lock("b").unwrap().acquire())
            .await
            .expect("cannot acquire a free lock");
        let _ = free.unwrap_or_else(|error| panic!("server {nth}: {error}")).release().await.unwrap();

        deny(&servers.0[1]).await;
        let refused = timeout(scale_timeout(TIMEOUT), b.lock("c").unwrap().acquire())
            .await
            .expect("the refusal was not reported");
        assert_eq!(refused.map(drop).unwrap_err().kind(), ErrorKind::Denied, "a majority refuses");
    }
}

/// The queue's server grants the lock and then denies every command, starting with the claim.
#[tokio::test]
async fn denied_claim_falls_back_to_the_next_server() {
    let servers = Servers::start().await;
    let lease = Duration::from_secs(6);
    let a = servers.client(lease).await;
    let b = servers.client(lease).await;
    let (a, b) = (a.lock("a").unwrap(), b.lock("a").unwrap());
    let held = a.acquire().await.unwrap();
    let waiter = tokio::spawn(async move { b.acquire().await });
    wait_until_queued_or_refused(&a, &waiter).await;
    let Member { server, proxy } = &servers.0[0];
    let deny = ["ACL", "SETUSER", server.user(), "-@all"].map(str::to_owned).to_vec();
    let owner = held.owner_id().into_bytes();
    proxy.on_request(move |request| {
        let claims = request.script.is_some() && !request.args.contains(&owner);
        claims.then(|| Fault::PrecededBy(deny.clone()))
    });
    assert_eq!(held.release().await.unwrap(), Outcome::Released);
    let next = timeout(scale_timeout(TIMEOUT), waiter).await.expect("the lock was not handed over").unwrap();
    assert_eq!(next.unwrap_or_else(|error| panic!("{error}")).release().await.unwrap(), Outcome::Released);
}

/// The waiter must poll, every second or two. If it relied on a push, it would recheck only after 30 s.
#[tokio::test]
async fn waiter_polls_when_subscribe_is_denied() {
    let servers = Servers::start().await;
    let Member { server, .. } = &servers.0[0];
    let deny = ["ACL", "SETUSER", server.user(), "-subscribe"];
    assert_eq!(server.admin().await.call(&deny).await.error(), None);
    let a = servers.client(LEASE).await;
    let b = servers.client(LEASE).await;
    let (a, b) = (a.lock("a").unwrap(), b.lock("a").unwrap());
    let held = a.acquire().await.unwrap();
    let waiter = tokio::spawn(async move { b.acquire().await });
    wait_until_queued_or_refused(&a, &waiter).await;
    assert_eq!(held.release().await.unwrap(), Outcome::Released);
    let next =
        timeout(scale_timeout(TIMEOUT / 3), waiter).await.expect("the waiter did not poll").unwrap().unwrap();
    assert_eq!(next.release().await.unwrap(), Outcome::Released);
}
