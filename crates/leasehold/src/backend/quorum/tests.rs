//! What the callers above the seam cannot time: which servers have answered.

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
/// Longer than anything here takes.
const WITHIN: Duration = Duration::from_secs(60);

struct Scene {
    /// By address: the first has the queue.
    servers: Vec<TestServer>,
    quorum: Arc<dyn Backend>,
    keys: Keys,
    client: Uuid,
    pushes: PushHandler,
}

impl Scene {
    async fn new() -> Self {
        let mut servers = Vec::new();
        for _ in 0..3 {
            servers.push(TestServer::own().await);
        }
        servers.sort_by_key(|server| server.address().to_owned());
        let (client, prefix) = (Uuid::new_v4(), servers[0].prefix());
        let endpoints = servers.iter().map(|server| Endpoint::from_url(&server.url()).unwrap()).collect();
        let (tuning, pushes) = (NodeConfig::default(), PushHandler::default());
        let connector = Connector::for_test(tuning, client, prefix, pushes.clone());
        let quorum = Quorum::connect(endpoints, &connector, Duration::ZERO);
        let (quorum, keys) = (quorum.await.unwrap(), Keys::new(prefix, "a").unwrap());
        Self { servers, quorum, keys, client, pushes }
    }

    fn owner(&self, count: u64) -> OwnerId {
        OwnerId { client: self.client, count }
    }

    async fn attempt(&self, owner: OwnerId) -> Result<AcquireReply, BackendError> {
        self.take(owner, Mode::Try).await
    }

    async fn take(&self, owner: OwnerId, mode: Mode) -> Result<AcquireReply, BackendError> {
        let take = Acquire {
            keys: &self.keys,
            share: Share::LOCK,
            owner,
            lease: LEASE,
            claim: LEASE,
            mode,
            check_max: LEASE,
            max_waiters: 0,
            who: "wtest",
        };
        self.quorum.acquire(take, WITHIN).await.map(|reply| reply.body)
    }

    async fn pass(&self, owner: OwnerId, within: Duration) -> Result<ReleaseReply, BackendError> {
        let target = Target::Own(owner);
        let pass = Release { keys: &self.keys, target, tombstone: None, min_hold: Duration::ZERO };
        self.quorum.release(pass, within).await.map(|reply| reply.body)
    }
}

/// Two of three refuse for a moment. What takes the try back there is sent until they do it.
#[tokio::test]
async fn an_owner_that_is_being_ended_somewhere_tries_no_more() {
    let scene = Scene::new().await;
    let writes = async |replicas| {
        for server in &scene.servers[..2] {
            let words = ["CONFIG", "SET", "min-replicas-to-write", replicas];
            assert_eq!(server.admin().await.call(&words).await.error(), None);
        }
    };
    writes("1").await;
    let first = scene.owner(1);
    assert!(scene.attempt(first).await.unwrap_err().is_temporary());
    writes("0").await;
    let again = scene.attempt(first).await;
    assert!(matches!(again, Ok(AcquireReply::Void)), "its tombstones may come behind its votes: {again:?}");
    let next = scene.attempt(scene.owner(2)).await;
    assert!(matches!(next, Ok(AcquireReply::Held { .. })), "{next:?}");
}

#[tokio::test]
async fn a_release_that_fails_repeatedly_leaves_one_background_retry_per_server() {
    let scene = Scene::new().await;
    let owner = scene.owner(1);
    assert!(matches!(scene.attempt(owner).await, Ok(AcquireReply::Held { .. })));
    let mut admins = [scene.servers[0].admin().await, scene.servers[1].admin().await];
    for admin in &mut admins {
        admin.call(&["CONFIG", "SET", "min-replicas-to-write", "1"]).await;
    }
    for _ in 0..20 {
        assert!(scene.pass(owner, WITHIN).await.unwrap_err().is_temporary());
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
        let key = scene.keys.name();
        eventually("the retry succeeds", WITHIN, async || admin.call(&["EXISTS", key]).await.int() == 0)
            .await;
    }
}

#[tokio::test]
async fn a_claim_does_not_wait_for_the_slowest() {
    let scene = Scene::new().await;
    let owner = scene.owner(1);
    assert!(matches!(scene.attempt(owner).await, Ok(AcquireReply::Held { .. })));
    // As after a hand-over: the first server keeps it for the time of a claim.
    let first = &scene.servers[0];
    assert_eq!(first.admin().await.call(&["PEXPIRE", scene.keys.name(), "5000"]).await.error(), None);
    scene.servers[2].pause().await;
    let claim = Claim { keys: &scene.keys, owner, lease: LEASE, fixed: false, who: "wtest" };
    let claimed = tokio::time::timeout(WITHIN / 2, scene.quorum.claim(claim, WITHIN.into())).await;
    let claimed = claimed.expect("two of three have answered").unwrap();
    let Ownership::Yes { remaining, .. } = claimed.body else { panic!("{claimed:?}") };
    assert!(remaining > LEASE / 2, "also where the claim came behind the vote: {remaining:?}");
}

/// What it said no for ends behind the vote, as when the last holder's release is late there.
#[tokio::test]
async fn whoever_says_no_behind_a_majority_is_asked_once_more() {
    let scene = Scene::new().await;
    let (slow, key) = (&scene.servers[2], scene.keys.name());
    let mut admin = slow.admin().await;
    // It knows the script from then on, and does it when it is asked first.
    assert!(matches!(scene.attempt(scene.owner(1)).await, Ok(AcquireReply::Held { .. })));
    eventually("it has voted", WITHIN / 2, async || admin.call(&["EXISTS", key]).await.int() == 1).await;
    for server in &scene.servers {
        assert_eq!(server.admin().await.call(&["DEL", key]).await.error(), None);
    }
    assert_eq!(admin.call(&["SET", key, "taken"]).await.error(), None);
    slow.pause().await;
    let owner = scene.owner(2);
    assert!(matches!(scene.attempt(owner).await, Ok(AcquireReply::Held { .. })));
    let free = ["DEL", key];
    let (freed, ()) = tokio::join!(admin.call(&free), slow.resume());
    assert_eq!(freed.int(), 1);
    let owner = owner.to_string();
    eventually("it votes for the holder", WITHIN / 2, async || {
        admin.call(&["HEXISTS", key, &owner]).await.int() == 1
    })
    .await;
}

/// The first two queues were left to it when a server came back: each hands over for the time of a claim.
#[tokio::test]
async fn a_claim_asks_on_where_a_vote_tells_of_a_short_time() {
    let scene = Scene::new().await;
    let owner = scene.owner(1);
    assert!(matches!(scene.attempt(owner).await, Ok(AcquireReply::Held { .. })));
    for server in &scene.servers[..2] {
        let short = ["PEXPIRE", scene.keys.name(), "5000"];
        assert_eq!(server.admin().await.call(&short).await.error(), None);
    }
    let slow = &scene.servers[2];
    slow.pause().await;
    let claim = Claim { keys: &scene.keys, owner, lease: LEASE, fixed: false, who: "wtest" };
    let soon = async {
        tokio::time::sleep(Duration::from_millis(200)).await;
        slow.resume().await;
    };
    let (claimed, ()) = tokio::join!(scene.quorum.claim(claim, WITHIN.into()), soon);
    let Ownership::Yes { remaining, .. } = claimed.unwrap().body else { panic!("it is held") };
    assert!(remaining > LEASE / 2, "{remaining:?}");
}

/// The server that has the queue does not answer in time, and no push names waiters of the client that asks.
#[tokio::test]
async fn a_release_that_is_sent_again_tells_the_next_waiter_here() {
    let scene = Scene::new().await;
    let (told, mut grants) = tokio::sync::mpsc::unbounded_channel();
    scene.pushes.go_to(move |push| {
        if let Push::Grants(all) = push {
            for grant in all {
                let _nobody_listens = told.send(grant.owner);
            }
        }
    });
    let (holder, waiter) = (scene.owner(1), scene.owner(2));
    assert!(matches!(scene.attempt(holder).await, Ok(AcquireReply::Held { .. })));
    let queued = scene.take(waiter, Mode::Wait(None)).await;
    assert!(matches!(queued, Ok(AcquireReply::Queued { .. })), "{queued:?}");
    scene.servers[0].pause().await;
    let _in_the_background = scene.pass(holder, Duration::from_millis(300)).await;
    scene.servers[0].resume().await;
    let next = tokio::time::timeout(WITHIN / 2, grants.recv()).await;
    assert_eq!(next.expect("it is told"), Some(waiter));
}

/// One server has lost it, one says that it had it, and nobody knows of the third.
#[tokio::test]
async fn a_release_that_too_few_answer_does_not_say_that_it_was_lost() {
    let scene = Scene::new().await;
    let (owner, key) = (scene.owner(1), scene.keys.name());
    assert!(matches!(scene.attempt(owner).await, Ok(AcquireReply::Held { .. })));
    let mut last = scene.servers[2].admin().await;
    eventually("all have voted", WITHIN / 2, async || last.call(&["EXISTS", key]).await.int() == 1).await;
    assert_eq!(last.call(&["DEL", key]).await.int(), 1);
    scene.servers[0].pause().await;
    let released = scene.pass(owner, Duration::from_secs(1)).await;
    scene.servers[0].resume().await;
    assert!(released.as_ref().is_err_and(BackendError::is_temporary), "{released:?}");
}

/// Somebody who tried at the same moment had the others, and gives them back.
#[tokio::test]
async fn of_several_tries_that_of_the_first_server_gets_the_lock() {
    let scene = Scene::new().await;
    for server in &scene.servers[1..] {
        let taken = ["SET", scene.keys.name(), "for a moment", "PX", "20"];
        assert_eq!(server.admin().await.call(&taken).await.error(), None);
    }
    let tried = scene.attempt(scene.owner(1)).await;
    assert!(matches!(tried, Ok(AcquireReply::Held { .. })), "{tried:?}");
}

/// The holder gets its place there back with its next renewal, if nobody has it.
#[tokio::test]
async fn a_waiter_takes_nothing_of_a_server_that_alone_has_lost_the_lock() {
    let scene = Scene::new().await;
    assert!(matches!(scene.attempt(scene.owner(1)).await, Ok(AcquireReply::Held { .. })));
    let mut first = scene.servers[0].admin().await;
    let mut last = scene.servers[2].admin().await;
    let key = scene.keys.name();
    eventually("all have voted", WITHIN / 2, async || last.call(&["EXISTS", key]).await.int() == 1).await;
    assert_eq!(first.call(&["DEL", key]).await.int(), 1);
    let waits = scene.take(scene.owner(2), Mode::Wait(None)).await;
    assert!(matches!(waits, Ok(AcquireReply::Queued { .. })), "{waits:?}");
    assert_eq!(first.call(&["EXISTS", key]).await.int(), 0);
}
