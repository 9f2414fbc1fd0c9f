//! Tests of the Lua scripts and the connections against a real server.

mod acquire;
mod acquire_all;
mod adopt;
mod batch;
mod connections;
mod fast_path;
mod foreign_fields;
mod hand_over;
mod invalid_counter;
#[cfg(all(feature = "memory", feature = "schedule"))]
mod job_rules;
mod model_based;
mod raise_token;
mod rejections;
mod release;
mod renew;
mod shared;
mod smoke;
mod supervised;

use std::sync::Arc;
use std::time::Duration;

use leasehold_testkit::{Admin, Server as TestServer, eventually};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use uuid::Uuid;

use super::Connector;
use super::codec::channel;
use super::conn::config::NodeConfig;
use super::conn::endpoint::Endpoint;
use crate::backend::api::{
    Acquire, AcquireReply, Adopt, Backend, BackendError, Call, Claim, Delivery, ExtendedOps, Found, Grant,
    Mode, Ownership, Push, PushHandler, RaiseToken, Release, ReleaseReply, Renew, Reply, ShardStatus, Share,
    Target, Ticket, Voter,
};
use crate::base::key::{Keys, Kind};
use crate::base::owner::OwnerId;

/// Long enough that no lease expires during a test.
const LEASE: Duration = Duration::from_secs(30);
/// Long enough that no grant expires during a test, and easy to tell from [`LEASE`].
const CLAIM: Duration = Duration::from_secs(15);
const TIMEOUT: Duration = Duration::from_secs(5);

/// A connected backend, the pushes that it receives, and a source of owner IDs.
struct Client {
    server: Arc<super::RedisNode>,
    pushes: UnboundedReceiver<Push>,
    id: Uuid,
    last_owner: u64,
}

impl Client {
    async fn new(server: &TestServer) -> Self {
        Self::connect(server.url(), server.prefix(), NodeConfig::default()).await.unwrap()
    }

    /// The client's push channel. Valid once the client has subscribed.
    fn channel(&self, server: &TestServer) -> String {
        channel::name(server.prefix(), self.id, self.status().run_id)
    }

    async fn connect(url: String, prefix: &str, config: NodeConfig) -> Result<Self, BackendError> {
        Self::connect_as(Uuid::new_v4(), url, prefix, config).await
    }

    async fn connect_as(
        id: Uuid,
        url: String,
        prefix: &str,
        config: NodeConfig,
    ) -> Result<Self, BackendError> {
        // Like a real client, this one lets a slow attempt to connect finish.
        let config = NodeConfig { slow_connect_timeout: Some(Duration::from_secs(10)), ..config };
        let endpoint = Endpoint::from_url(&url).unwrap();
        let pushes = PushHandler::default();
        let (sender, received) = unbounded_channel();
        pushes.set(move |push| drop(sender.send(push)));
        let server = Connector::for_test(config, id, prefix, pushes).connect(&endpoint).await?;
        Ok(Self { server, pushes: received, id, last_owner: 0 })
    }

    fn new_owner(&mut self) -> OwnerId {
        self.last_owner += 1;
        OwnerId { client: self.id, count: self.last_owner }
    }

    async fn acquire(
        &self,
        keys: &Keys,
        owner: OwnerId,
        mode: Mode,
    ) -> Result<Reply<AcquireReply>, BackendError> {
        self.server.acquire(acquire_request(keys, owner, mode), TIMEOUT).await
    }

    /// Acquires a free lock for a new owner. Returns the owner and its token.
    async fn hold(&mut self, keys: &Keys) -> (OwnerId, u64) {
        let owner = self.new_owner();
        let reply = self.acquire(keys, owner, Mode::Try).await.unwrap();
        match reply.body {
            AcquireReply::Held { token, unclaimed: false, .. } => (owner, token),
            other => panic!("not free: {other:?}"),
        }
    }

    /// Queues a new owner for a lock that is held.
    async fn enqueue(&mut self, keys: &Keys) -> (OwnerId, Ticket) {
        let owner = self.new_owner();
        let reply = self.acquire(keys, owner, Mode::Wait(None)).await.unwrap();
        match reply.body {
            AcquireReply::Queued { ticket, .. } => (owner, ticket),
            other => panic!("not queued: {other:?}"),
        }
    }

    async fn release_target(
        &self,
        keys: &Keys,
        target: Target<'_>,
        tombstone: Option<Duration>,
    ) -> Result<Reply<ReleaseReply>, BackendError> {
        self.server.release(Release { keys, target, tombstone, min_hold: Duration::ZERO }, TIMEOUT).await
    }

    async fn release(&self, keys: &Keys, owner: OwnerId) -> Reply<ReleaseReply> {
        self.release_target(keys, Target::Own(owner), None).await.unwrap()
    }

    async fn claim(&self, keys: &Keys, owner: OwnerId, fixed: bool) -> Ownership {
        let claim = Claim { keys, owner, lease: LEASE, fixed, holder_info: "wclaimed" };
        self.server.claim(claim, TIMEOUT.into()).await.unwrap().body
    }

    /// Adopts the hold that `giver` handed off.
    async fn adopt(
        &self,
        keys: &Keys,
        giver: OwnerId,
        given: u64,
        owner: OwnerId,
    ) -> Result<Ownership, BackendError> {
        let adopt = Adopt {
            keys,
            previous_owner: giver,
            previous_token: given,
            owner,
            lease: LEASE,
            cap: None,
            tombstone: LEASE,
            holder_info: "wadopted",
        };
        Ok(self.server.adopt(adopt, TIMEOUT).await?.body)
    }

    async fn renew(&self, keys: &Keys, owner: OwnerId, lease: Duration) -> Result<Ownership, BackendError> {
        let batch = [Renew { keys: keys.clone(), owner, lease, records_lease: false, track: true }];
        self.server.renew(&batch, TIMEOUT.into()).await?.remove(0)
    }

    async fn raise(&self, keys: &Keys, owner: OwnerId, past: u64) -> Result<Ownership, BackendError> {
        self.server
            .raise_token(RaiseToken { keys, owner, above: past }, TIMEOUT)
            .await
            .map(|reply| reply.body)
    }

    /// Waits until the attempt to subscribe has ended. `subscribe` alone returns earlier if the attempt is slow.
    async fn ensure_subscribed(&self) {
        if let Some(subscribed) = self.subscribe() {
            subscribed.await.unwrap();
        }
        eventually("the attempt to subscribe ends", TIMEOUT, async || {
            self.status().delivery != Delivery::Subscribing
        })
        .await;
    }

    fn subscribe(&self) -> Option<Call<'_, ()>> {
        self.server.subscribe(any_key(), TIMEOUT)
    }

    fn status(&self) -> ShardStatus {
        self.server.status(any_key())
    }

    fn polls(&self) -> bool {
        self.status().delivery != Delivery::Push
    }

    /// Discards the `Missed` that a slow first subscription reports.
    fn discard_pushes(&mut self) {
        while self.pushes.try_recv().is_ok() {}
    }

    async fn next_push(&mut self) -> Push {
        tokio::time::timeout(TIMEOUT, self.pushes.recv())
            .await
            .expect("no push arrived")
            .expect("the push channel closed")
    }

    async fn next_grant(&mut self) -> Grant {
        loop {
            match self.next_push().await {
                Push::Grants(mut grants) => return grants.remove(0),
                Push::Missed => {}
                other => panic!("expected a grant: {other:?}"),
            }
        }
    }
}

fn acquire_request(keys: &Keys, owner: OwnerId, mode: Mode) -> Acquire<'_> {
    Acquire {
        keys,
        share: Share::LOCK,
        owner,
        lease: LEASE,
        claim_lease: CLAIM,
        mode,
        max_recheck_delay: LEASE,
        last_contact: crate::backend::api::LastContact::None,
        is_unsubscribed: false,
        max_waiters: 0,
        holder_info: "wtest",
    }
}

fn keys(server: &TestServer, name: &str) -> Keys {
    Keys::new(server.prefix(), name).unwrap()
}

/// Runs a command as the administrator and asserts that it succeeds.
async fn admin_call(admin: &mut Admin, args: &[&str]) -> leasehold_testkit::Reply {
    let reply = admin.call(args).await;
    assert!(reply.error().is_none(), "{args:?}: {reply:?}");
    reply
}

/// Queues one waiter for each of `count` clients that have no subscription. `request` is the kind and the share.
///
/// This sends only two commands, because thousands of round trips can outlast a lease on a busy machine.
async fn queue_dead_clients(admin: &mut Admin, keys: &Keys, count: u32, request: &str) {
    let mut queue = vec!["ZADD".to_owned(), keys.queue().concat()];
    let mut waiters = vec!["HSET".to_owned(), keys.waiters().concat()];
    for ticket in 0..count {
        let dead = Uuid::new_v4();
        queue.extend([ticket.to_string(), format!("{dead}:1")]);
        waiters.extend([format!("w:{dead}:1"), format!("30000 5000 {request} {dead}")]);
        waiters.extend([format!("c:{dead}"), format!("9000000000000000 c nowhere:{dead}")]);
    }
    for command in [queue, waiters] {
        assert_eq!(admin.call(&command).await.error(), None);
    }
}

/// Asserts that every key under the prefix has an expiry.
async fn assert_all_expire(server: &TestServer) {
    let mut admin = server.admin().await;
    for key in leasehold_testkit::keys(&mut admin).await {
        let left = admin_call(&mut admin, &["PTTL", &key]).await.int();
        assert!(left > 0 || left == -2, "{key} has PTTL {left}");
    }
}

fn expect_held(reply: &Reply<AcquireReply>) -> (u64, Duration, bool) {
    match &reply.body {
        AcquireReply::Held { token, remaining, unclaimed, .. } => (*token, *remaining, *unclaimed),
        other => panic!("not held: {other:?}"),
    }
}

/// Returns the grant in a reply, if any, and asserts that there is at most one.
fn single_grant<T>(reply: Reply<T>) -> Option<Grant> {
    assert!(reply.grants.len() <= 1, "{:?}", reply.grants);
    reply.grants.into_iter().next()
}

/// A key for calls whose result is the same for every key on a single server.
fn any_key() -> &'static Keys {
    static KEYS: std::sync::LazyLock<Keys> = std::sync::LazyLock::new(|| Keys::new("", "any").unwrap());
    &KEYS
}
