//! The scripts for read-write locks, semaphores, latches and barriers.

mod cost;
mod duplicates;
mod failures;
mod fast_paths;
mod hand_over;
mod holds;
mod latch_barrier;
mod long_queue;
mod lost_replies;
mod withdrawals;

use super::*;
use crate::backend::api::{Change, ChangeOp, ChangeReply};
use crate::base::key::Kind;
use crate::types::SeenShares;

fn rw(server: &TestServer, name: &str) -> Keys {
    keys(server, name).of_kind(Kind::RwLock)
}

fn permits(count: u64, of: u64) -> Share {
    Share { count, capacity: of }
}

/// Moves a hold's expiry into the past, without running a script that would remove it.
pub(super) async fn expire_hold(admin: &mut Admin, keys: &Keys, owner: OwnerId) {
    let owner = owner.to_string();
    let hold = admin_call(admin, &["HGET", keys.name(), &owner]).await.text();
    let mut args: Vec<&str> = hold.split(' ').collect();
    args[1] = "e1";
    admin_call(admin, &["HSET", keys.name(), &owner, &args.join(" "), "first", "e1"]).await;
}

impl Client {
    pub(super) async fn acquire_share(
        &self,
        keys: &Keys,
        owner: OwnerId,
        share: Share,
        mode: Mode,
    ) -> Result<Reply<AcquireReply>, BackendError> {
        self.server.acquire(Acquire { share, ..acquire_request(keys, owner, mode) }, TIMEOUT).await
    }

    /// Acquires an available share for a new owner. Returns the owner and its token.
    pub(super) async fn hold_share(&mut self, keys: &Keys, share: Share) -> (OwnerId, u64) {
        let owner = self.new_owner();
        let reply = self.acquire_share(keys, owner, share, Mode::Try).await.unwrap();
        let (token, _, unclaimed) = expect_held(&reply);
        assert!(!unclaimed);
        (owner, token)
    }

    /// Queues a new owner for a share that is not available.
    async fn enqueue_share(&mut self, keys: &Keys, share: Share) -> (OwnerId, Ticket) {
        let owner = self.new_owner();
        match self.acquire_share(keys, owner, share, Mode::Wait(None)).await.unwrap().body {
            AcquireReply::Queued { ticket, .. } => (owner, ticket),
            other => panic!("not queued: {other:?}"),
        }
    }

    pub(super) async fn change(
        &self,
        keys: &Keys,
        owner: OwnerId,
        op: ChangeOp,
    ) -> Result<Reply<ChangeReply>, BackendError> {
        self.server.change(Change { keys, owner, op }, TIMEOUT).await
    }

    async fn snapshot(&self, keys: &Keys) -> SeenShares {
        self.server.inspect_shared(keys, TIMEOUT).await.unwrap()
    }

    /// Returns the grants in the next message.
    async fn next_grants(&mut self) -> Vec<Grant> {
        loop {
            match self.next_push().await {
                Push::Grants(grants) => return grants,
                Push::Missed => {}
                other => panic!("expected grants: {other:?}"),
            }
        }
    }
}

fn owners(grants: &[Grant]) -> Vec<OwnerId> {
    grants.iter().map(|grant| grant.owner).collect()
}
