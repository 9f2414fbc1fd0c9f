//! Kinds whose holds stand beside each other.

mod broken;
mod copies;
mod crowd;
mod gates;
mod holds;
mod serving;

use super::*;
use crate::backend::api::{Change, ChangeOp, ChangeReply, SharedSnapshot};
use crate::base::key::Kind;

fn rw(server: &TestServer, name: &str) -> Keys {
    keys(server, name).of_kind(Kind::RwLock)
}

fn permits(count: u64, of: u64) -> Share {
    Share { count, of }
}

/// The hold's time is over, and nobody has looked yet.
pub(super) async fn run_out(admin: &mut Admin, keys: &Keys, owner: OwnerId) {
    let owner = owner.to_string();
    let hold = ask(admin, &["HGET", keys.name(), &owner]).await.text();
    let mut words: Vec<&str> = hold.split(' ').collect();
    words[1] = "e1";
    ask(admin, &["HSET", keys.name(), &owner, &words.join(" "), "first", "e1"]).await;
}

impl Client {
    async fn ask_for(
        &self,
        keys: &Keys,
        owner: OwnerId,
        share: Share,
        mode: Mode,
    ) -> Result<Reply<AcquireReply>, BackendError> {
        self.server.acquire(Acquire { share, ..asks(keys, owner, mode) }, WITHIN).await
    }

    /// Takes a share that nobody has.
    async fn have(&mut self, keys: &Keys, share: Share) -> (OwnerId, u64) {
        let owner = self.owner();
        let reply = self.ask_for(keys, owner, share, Mode::Try).await.unwrap();
        let (token, _, unclaimed) = held(&reply);
        assert!(!unclaimed);
        (owner, token)
    }

    /// Queues a new owner for a share that is not to be had now.
    async fn want(&mut self, keys: &Keys, share: Share) -> (OwnerId, Ticket) {
        let owner = self.owner();
        match self.ask_for(keys, owner, share, Mode::Wait(None)).await.unwrap().body {
            AcquireReply::Queued { ticket, .. } => (owner, ticket),
            other => panic!("not queued: {other:?}"),
        }
    }

    async fn change(
        &self,
        keys: &Keys,
        owner: OwnerId,
        what: ChangeOp,
    ) -> Result<Reply<ChangeReply>, BackendError> {
        self.server.change(Change { keys, owner, what }, WITHIN).await
    }

    async fn shares(&self, keys: &Keys) -> SharedSnapshot {
        self.server.inspect_shared(keys, WITHIN).await.unwrap()
    }

    /// All grants of the next message.
    async fn all_granted(&mut self) -> Vec<Grant> {
        loop {
            match self.pushed().await {
                Push::Grants(grants) => return grants,
                Push::Missed => {}
                other => panic!("no grants: {other:?}"),
            }
        }
    }
}

fn owners(grants: &[Grant]) -> Vec<OwnerId> {
    grants.iter().map(|grant| grant.owner).collect()
}
