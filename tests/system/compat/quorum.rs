//! A lock on three independent servers.

use std::time::Duration;

use leasehold::{Outcome, QuorumClient};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::{Limited, acquire_free};

use crate::compat::old::{AcquireResult, OldClient, Owner, Resource};
use crate::compat::snapshot::Snapshot;
use crate::compat::{HOUR, TIMEOUT, join, spawn_waiter};

/// Starts three servers and sorts them by address, as 0.1.0 does. Waiters queue on the first one.
pub(crate) async fn servers() -> Vec<Server> {
    let mut servers = vec![Server::dedicated().await, Server::dedicated().await, Server::dedicated().await];
    servers.sort_by(|a, b| a.address().cmp(b.address()));
    servers
}

pub(crate) async fn connect(servers: &[Server]) -> QuorumClient {
    // In reverse, so that the tests fail if the order of the URLs decides where waiters queue.
    let builder = QuorumClient::builder(servers.iter().rev().map(Server::url)).prefix(servers[0].prefix());
    builder.settle(Duration::ZERO).command_timeout(TIMEOUT).connect().await.unwrap()
}

/// One old client, with a connection to each server.
struct OldQuorum(Vec<OldClient>);

impl OldQuorum {
    async fn connect(servers: &[Server], snapshot: &Snapshot) -> Self {
        let mut members = Vec::new();
        for server in servers {
            members.push(OldClient::connect(server, snapshot.clone()).await);
        }
        Self(members)
    }

    /// Collects every server's vote and raises their tokens to the largest, which it returns.
    async fn acquire(&mut self, owner: &Owner) -> u64 {
        let floor = self.0[0].time().await;
        let mut token = 0;
        for member in &mut self.0 {
            token = token.max(member.vote(owner, floor).await.0.token());
        }
        self.raise(owner, token - 1).await;
        token
    }

    async fn raise(&mut self, owner: &Owner, floor: u64) {
        for member in &mut self.0 {
            assert!(member.raise(owner, floor).await.unwrap() > floor);
        }
    }

    /// Withdraws the votes. The server with the queue gets a full release, which serves the next waiter.
    async fn release(&mut self, owner: &Owner) {
        for member in &mut self.0[1..] {
            assert!(member.unvote(owner).await);
        }
        assert!(self.0[0].release(owner).await);
    }

    /// Waits until every server has voted for `owner`. The new client returns as soon as a majority has replied.
    async fn wait_for_holder(&mut self, lock: &Resource, owner: &str) {
        for member in &mut self.0 {
            eventually("every server has the expected holder", TIMEOUT, async || {
                member.inspect(lock).await.holders.iter().any(|holder| holder.owner == owner)
            })
            .await;
        }
    }
}

#[tokio::test]
async fn old_majority_excludes_new_client() {
    for snapshot in Snapshot::all() {
        let servers = servers().await;
        let mut old = OldQuorum::connect(&servers, &snapshot).await;
        let new = connect(&servers).await;
        let (job, lock) = (Resource::lock("job"), new.lock("job").unwrap());
        let owner = old.0[0].owner(&job);
        let token = old.acquire(&owner).await;
        old.raise(&owner, token + HOUR).await;
        assert!(lock.no_wait().acquire().await.is_busy());
        assert_eq!(lock.inspect().await.unwrap().held().unwrap().holder().owner(), owner.id);

        let waiter = spawn_waiter(&mut old.0[0], &job, async move { lock.acquire().await.unwrap() }).await;
        assert!(!old.0[0].unvote(&owner).await, "unvote must leave a lock with waiters to the full release");
        old.release(&owner).await;
        assert!(join(waiter).await.token().sequence() > token + HOUR);
        new.close_within(TIMEOUT).await;
    }
}

#[tokio::test]
async fn new_majority_excludes_old_client() {
    for snapshot in Snapshot::all() {
        let servers = servers().await;
        let mut old = OldQuorum::connect(&servers, &snapshot).await;
        let new = connect(&servers).await;
        let job = Resource::lock("job");
        let guard = acquire_free(&new.lock("job").unwrap()).await;
        let token = guard.token().sequence();
        old.wait_for_holder(&job, &guard.owner_id()).await;

        let rival = old.0[0].owner(&job);
        for member in &mut old.0 {
            assert_eq!(member.vote(&rival, token).await.0, AcquireResult::Busy);
            assert!(!member.unvote(&rival).await);
        }
        guard.confirm().await.unwrap();

        let waiter = old.0[0].enqueue(&job).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        let message = old.0[0].message().await;
        assert_eq!((&*message.kind, &message.owner), ("g", &waiter.id));
        assert!(old.0[0].claim(&waiter).await.is_some());
        for member in &mut old.0[1..] {
            eventually("the vote is withdrawn", TIMEOUT, async || {
                member.inspect(&job).await.holders.is_empty()
            })
            .await;
        }
        assert!(old.acquire(&waiter).await > token);
    }
}

#[tokio::test]
async fn new_client_outvotes_and_preserves_old_minority() {
    for snapshot in Snapshot::all() {
        let servers = servers().await;
        let mut old = OldQuorum::connect(&servers, &snapshot).await;
        let new = connect(&servers).await;
        let last = &mut old.0[2];
        let owner = last.owner(&Resource::lock("job"));
        let floor = last.time().await;
        let token = last.vote(&owner, floor).await.0.token();

        let guard = acquire_free(&new.lock("job").unwrap()).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        new.close_within(TIMEOUT).await;
        assert_eq!(last.renew(&owner).await, Some(token));
        assert!(last.unvote(&owner).await);
    }
}

/// A server's votes count only after it has had its data for the settle time. If one version did not recognize
/// the other's record of that time, each would keep resetting it.
#[tokio::test]
async fn both_versions_share_the_record_of_server_age() {
    for snapshot in Snapshot::all() {
        let servers = servers().await;
        let mut old = OldQuorum::connect(&servers, &snapshot).await;
        let new = connect(&servers).await;
        let job = Resource::lock("job");
        let other = Resource::lock("other");
        let first = old.0[0].owner(&other);
        let second = old.0[0].owner(&Resource::lock("third"));
        let floor = old.0[0].time().await;
        let recorded_by_old = old.0[0].vote(&first, floor).await.1.unwrap();

        let guard = acquire_free(&new.lock("job").unwrap()).await;
        old.wait_for_holder(&job, &guard.owner_id()).await;
        let now = old.0[1].time().await;
        assert_eq!(old.0[0].vote(&second, now).await.1, Some(recorded_by_old));
        let recorded_by_new = old.0[1].vote(&second, now).await.1.unwrap();
        assert!(recorded_by_new < now);
        new.close_within(TIMEOUT).await;
    }
}
