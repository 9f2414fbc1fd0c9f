//! Tests that control which servers have replied, which the public API cannot do.

use std::sync::Arc;
use std::time::Duration;

use leasehold_testkit::{Server as TestServer, eventually, stats};
use uuid::Uuid;

use super::Quorum;
use crate::backend::api::{
    Acquire, AcquireReply, Backend, BackendError, Claim, Mode, Ownership, Push, PushHandler, Release,
    ReleaseReply, Share, Target,
};
use crate::backend::{Connector, Endpoint, NodeConfig};
use crate::base::key::Keys;
use crate::base::owner::OwnerId;

const LEASE: Duration = Duration::from_secs(300);
/// Longer than any step takes.
const TIMEOUT: Duration = Duration::from_secs(60);

struct Fixture {
    /// Sorted by address, so the first is the leader.
    servers: Vec<TestServer>,
    quorum: Arc<dyn Backend>,
    keys: Keys,
    client: Uuid,
    pushes: PushHandler,
}

impl Fixture {
    async fn new() -> Self {
        Self::connect(Self::start_servers().await).await
    }

    async fn start_servers() -> Vec<TestServer> {
        let mut servers = Vec::new();
        for _ in 0..3 {
            servers.push(TestServer::dedicated().await);
        }
        servers.sort_by_key(|server| server.address().to_owned());
        servers
    }

    async fn connect(servers: Vec<TestServer>) -> Self {
        let (client, prefix) = (Uuid::new_v4(), servers[0].prefix());
        let endpoints = servers.iter().map(|server| Endpoint::from_url(&server.url()).unwrap()).collect();
        let (config, pushes) = (NodeConfig::default(), PushHandler::default());
        let connector = Connector::for_test(config, client, prefix, pushes.clone());
        let quorum = Quorum::connect(endpoints, &connector, Duration::ZERO);
        let (quorum, keys) = (quorum.await.unwrap(), Keys::new(prefix, "a").unwrap());
        Self { servers, quorum, keys, client, pushes }
    }

    fn owner(&self, count: u64) -> OwnerId {
        OwnerId { client: self.client, count }
    }

    async fn try_acquire(&self, owner: OwnerId) -> Result<AcquireReply, BackendError> {
        self.acquire(owner, Mode::Try).await
    }

    async fn acquire(&self, owner: OwnerId, mode: Mode) -> Result<AcquireReply, BackendError> {
        let request = Acquire {
            keys: &self.keys,
            share: Share::LOCK,
            owner,
            lease: LEASE,
            claim_lease: LEASE,
            mode,
            max_recheck_delay: LEASE,
            last_contact: crate::backend::api::LastContact::None,
            max_waiters: 0,
            holder_info: "wtest",
        };
        self.quorum.acquire(request, TIMEOUT).await.map(|reply| reply.body)
    }

    async fn release(&self, owner: OwnerId, timeout: Duration) -> Result<ReleaseReply, BackendError> {
        let target = Target::Own(owner);
        let request = Release { keys: &self.keys, target, tombstone: None, min_hold: Duration::ZERO };
        self.quorum.release(request, timeout).await.map(|reply| reply.body)
    }
}

/// Two of three servers refuse writes briefly, so the withdrawal is retried in the background.
#[tokio::test]
async fn owner_cannot_retry_while_its_votes_are_withdrawn() {
    let fixture = Fixture::new().await;
    if fixture.servers[0].lacks("min-replicas-to-write in scripts", (7, 0)) {
        return;
    }
    let require_replicas = async |replicas| {
        for server in &fixture.servers[..2] {
            let command = ["CONFIG", "SET", "min-replicas-to-write", replicas];
            assert_eq!(server.admin().await.call(&command).await.error(), None);
        }
    };
    require_replicas("1").await;
    let first = fixture.owner(1);
    assert!(fixture.try_acquire(first).await.unwrap_err().is_temporary());
    require_replicas("0").await;
    let again = fixture.try_acquire(first).await;
    assert!(
        matches!(again, Ok(AcquireReply::OwnerEnded)),
        "its tombstones could arrive after new votes: {again:?}"
    );
    let next = fixture.try_acquire(fixture.owner(2)).await;
    assert!(matches!(next, Ok(AcquireReply::Held { .. })), "{next:?}");
}

#[tokio::test]
async fn a_release_that_fails_repeatedly_leaves_one_background_retry_per_server() {
    let fixture = Fixture::new().await;
    if fixture.servers[0].lacks("min-replicas-to-write in scripts", (7, 0)) {
        return;
    }
    let owner = fixture.owner(1);
    assert!(matches!(fixture.try_acquire(owner).await, Ok(AcquireReply::Held { .. })));
    let mut admins = [fixture.servers[0].admin().await, fixture.servers[1].admin().await];
    for admin in &mut admins {
        admin.call(&["CONFIG", "SET", "min-replicas-to-write", "1"]).await;
    }
    for _ in 0..20 {
        assert!(fixture.release(owner, TIMEOUT).await.unwrap_err().is_temporary());
    }
    // The longest pause between retries is one second.
    let before = stats(&mut admins[0]).await;
    let start = std::time::Instant::now();
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    let retries = (stats(&mut admins[0]).await - before).scripts();
    let one_loop = 6 + start.elapsed().as_secs();
    assert!(retries <= one_loop, "{retries} retries");

    for admin in &mut admins {
        admin.call(&["CONFIG", "SET", "min-replicas-to-write", "0"]).await;
        let key = fixture.keys.name();
        eventually("the retry succeeds", TIMEOUT, async || admin.call(&["EXISTS", key]).await.int() == 0)
            .await;
    }
}

#[tokio::test]
async fn claim_does_not_wait_for_the_slowest_server() {
    let fixture = Fixture::new().await;
    let owner = fixture.owner(1);
    assert!(matches!(fixture.try_acquire(owner).await, Ok(AcquireReply::Held { .. })));
    // As after a hand-over, the leader has only the claim lease.
    let first = &fixture.servers[0];
    assert_eq!(first.admin().await.call(&["PEXPIRE", fixture.keys.name(), "5000"]).await.error(), None);
    fixture.servers[2].pause().await;
    let claim = Claim { keys: &fixture.keys, owner, lease: LEASE, fixed: false, holder_info: "wtest" };
    let claimed = tokio::time::timeout(TIMEOUT / 2, fixture.quorum.claim(claim, TIMEOUT.into())).await;
    let claimed = claimed.expect("two of three servers have replied").unwrap();
    let Ownership::Held { remaining, .. } = claimed.body else { panic!("{claimed:?}") };
    assert!(remaining > LEASE / 2, "even if the claim ran after the vote: {remaining:?}");
}

/// The record that blocks the vote disappears right after it, as when the previous holder's release is late.
#[tokio::test]
async fn late_busy_server_is_asked_again() {
    let fixture = Fixture::new().await;
    let (slow, key) = (&fixture.servers[2], fixture.keys.name());
    let mut admin = slow.admin().await;
    // Loads the vote script, so that the next vote runs without a `NOSCRIPT` round trip.
    assert!(matches!(fixture.try_acquire(fixture.owner(1)).await, Ok(AcquireReply::Held { .. })));
    eventually("the slow server has voted", TIMEOUT / 2, async || {
        admin.call(&["EXISTS", key]).await.int() == 1
    })
    .await;
    for server in &fixture.servers {
        assert_eq!(server.admin().await.call(&["DEL", key]).await.error(), None);
    }
    assert_eq!(admin.call(&["SET", key, "taken"]).await.error(), None);
    slow.pause().await;
    let owner = fixture.owner(2);
    assert!(matches!(fixture.try_acquire(owner).await, Ok(AcquireReply::Held { .. })));
    let free = ["DEL", key];
    let (freed, ()) = tokio::join!(admin.call(&free), slow.resume());
    assert_eq!(freed.int(), 1);
    let owner = owner.to_string();
    eventually("the slow server votes for the holder", TIMEOUT / 2, async || {
        admin.call(&["HEXISTS", key, &owner]).await.int() == 1
    })
    .await;
}

/// After a change of leader, the owner was queued on two servers. Each grants only the claim lease.
#[tokio::test]
async fn claim_collects_more_votes_if_one_has_a_short_lease() {
    let fixture = Fixture::new().await;
    let owner = fixture.owner(1);
    assert!(matches!(fixture.try_acquire(owner).await, Ok(AcquireReply::Held { .. })));
    for server in &fixture.servers[..2] {
        let short = ["PEXPIRE", fixture.keys.name(), "5000"];
        assert_eq!(server.admin().await.call(&short).await.error(), None);
    }
    let slow = &fixture.servers[2];
    slow.pause().await;
    let claim = Claim { keys: &fixture.keys, owner, lease: LEASE, fixed: false, holder_info: "wtest" };
    let soon = async {
        tokio::time::sleep(Duration::from_millis(200)).await;
        slow.resume().await;
    };
    let (claimed, ()) = tokio::join!(fixture.quorum.claim(claim, TIMEOUT.into()), soon);
    let Ownership::Held { remaining, .. } = claimed.unwrap().body else { panic!("the claim failed") };
    assert!(remaining > LEASE / 2, "{remaining:?}");
}

/// The leader replies late, and the server pushes no grants to the releasing client's own waiters.
#[tokio::test]
async fn retried_release_notifies_the_next_local_waiter() {
    let fixture = Fixture::new().await;
    let (sender, mut grants) = tokio::sync::mpsc::unbounded_channel();
    fixture.pushes.set(move |push| {
        if let Push::Grants(all) = push {
            for grant in all {
                let _ = sender.send(grant.owner);
            }
        }
    });
    let (holder, waiter) = (fixture.owner(1), fixture.owner(2));
    assert!(matches!(fixture.try_acquire(holder).await, Ok(AcquireReply::Held { .. })));
    let queued = fixture.acquire(waiter, Mode::Wait(None)).await;
    assert!(matches!(queued, Ok(AcquireReply::Queued { .. })), "{queued:?}");
    fixture.servers[0].pause().await;
    let _in_the_background = fixture.release(holder, Duration::from_millis(300)).await;
    fixture.servers[0].resume().await;
    let next = tokio::time::timeout(TIMEOUT / 2, grants.recv()).await;
    assert_eq!(next.expect("the waiter is notified"), Some(waiter));
}

/// One server has lost the hold, one releases it, and the third does not reply.
#[tokio::test]
async fn release_with_too_few_replies_does_not_report_a_loss() {
    let fixture = Fixture::new().await;
    let (owner, key) = (fixture.owner(1), fixture.keys.name());
    assert!(matches!(fixture.try_acquire(owner).await, Ok(AcquireReply::Held { .. })));
    let mut last = fixture.servers[2].admin().await;
    eventually("all have voted", TIMEOUT / 2, async || last.call(&["EXISTS", key]).await.int() == 1).await;
    assert_eq!(last.call(&["DEL", key]).await.int(), 1);
    fixture.servers[0].pause().await;
    let released = fixture.release(owner, Duration::from_secs(1)).await;
    fixture.servers[0].resume().await;
    assert!(released.as_ref().is_err_and(BackendError::is_temporary), "{released:?}");
}

/// A concurrent attempt has won the other servers, and withdraws shortly afterwards.
#[tokio::test]
async fn attempt_that_wins_the_leader_wins_a_split_vote() {
    let fixture = Fixture::new().await;
    for server in &fixture.servers[1..] {
        let taken = ["SET", fixture.keys.name(), "for a moment", "PX", "20"];
        assert_eq!(server.admin().await.call(&taken).await.error(), None);
    }
    let tried = fixture.try_acquire(fixture.owner(1)).await;
    assert!(matches!(tried, Ok(AcquireReply::Held { .. })), "{tried:?}");
}

/// The holder's next renewal can restore the record only if the server is free.
#[tokio::test]
async fn waiter_leaves_a_server_that_lost_the_record_free() {
    let fixture = Fixture::new().await;
    assert!(matches!(fixture.try_acquire(fixture.owner(1)).await, Ok(AcquireReply::Held { .. })));
    let mut first = fixture.servers[0].admin().await;
    let mut last = fixture.servers[2].admin().await;
    let key = fixture.keys.name();
    eventually("all have voted", TIMEOUT / 2, async || last.call(&["EXISTS", key]).await.int() == 1).await;
    assert_eq!(first.call(&["DEL", key]).await.int(), 1);
    let waits = fixture.acquire(fixture.owner(2), Mode::Wait(None)).await;
    assert!(matches!(waits, Ok(AcquireReply::Queued { .. })), "{waits:?}");
    assert_eq!(first.call(&["EXISTS", key]).await.int(), 0);
}

/// The reply to another owner's release can report a vote as a grant, while the owner's leader is still the first
/// server.
#[tokio::test]
async fn claim_finds_no_hold_on_a_leader_that_was_never_reached() {
    let servers = Fixture::start_servers().await;
    servers[0].kill().await;
    let fixture = Fixture::connect(servers).await;
    let claim = Claim {
        keys: &fixture.keys,
        owner: fixture.owner(1),
        lease: LEASE,
        fixed: false,
        holder_info: "wtest",
    };
    let claimed = fixture.quorum.claim(claim, TIMEOUT.into()).await.unwrap();
    assert!(matches!(claimed.body, Ownership::NotHeld(_)), "{claimed:?}");
}
