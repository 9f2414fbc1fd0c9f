//! The waiters of an unreachable client, which 0.8.0 drops from a long queue. That release changed no arguments.

use super::reply::number;
use super::{CHECK_MAX, CLAIM, HOLDER_INFO, LEASE, OldClient, Owner, RETENTION, Resource};

/// A client that reports a subscription but has none.
const UNREACHABLE_CLIENT: &str = "00000000-0000-4000-8000-00000000000c";

/// The position of a waiter, from a `queued` reply.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) ticket: u64,
    pub(crate) rank: u64,
    pub(crate) was_dropped: bool,
}

impl OldClient {
    /// Joins the queue of a held exclusive lock as an unreachable client. Returns the owner and its ticket.
    pub(crate) async fn enqueue_unreachable(&mut self, lock: &Resource) -> (Owner, u64) {
        let mut owner = self.owner(lock);
        owner.id = format!("{UNREACHABLE_CLIENT}:{}", owner.number);
        let ticket = self.wait_with_ticket(&owner, 0).await.ticket;
        (owner, ticket)
    }

    /// Waits for a held exclusive lock. The ticket is 0 in an owner's first request.
    pub(crate) async fn wait_with_ticket(&mut self, owner: &Owner, ticket: u64) -> Place {
        let (client, _) = owner.id.split_once(':').unwrap();
        let options = format!("{CLAIM} wait {ticket} {CHECK_MAX} 0 {client} c {}", self.channel(client));
        let args = [&owner.id, LEASE, RETENTION, HOLDER_INFO, &options];
        let fields = self.eval("take", &self.all_keys(&owner.resource), &args).await.array();
        assert_eq!(fields[0].text(), "queued");
        Place { ticket: number(&fields[7]), rank: number(&fields[8]), was_dropped: number(&fields[9]) == 1 }
    }
}
