//! The requests that 0.4.0 added or changed: withdrawals, the inspection of shares, and the requests for jobs.

mod jobs;
mod records;

pub(crate) use self::jobs::{JobSlot, StartReply};
pub(super) use self::records::Attempt;
pub(crate) use self::records::Retry;
use super::reply::{Holder, Inspection, field, number};
use super::{CLIENT, Keys, OldClient, Owner, RETENTION, Resource};

/// A UUID of version 8, by which a client shows that it accepts requests to stop.
const STOPPABLE_CLIENT: &str = "00000000-0000-8000-8000-00000000000a";

/// The result of a withdrawal.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Withdrawal {
    /// The waiter has left the queue.
    Removed,
    /// The waiter already had a grant with this token, and keeps it.
    Granted(u64),
    /// The owner is not in the queue and has no grant.
    NotQueued,
}

impl OldClient {
    pub(crate) fn is_since_0_4(&self) -> bool {
        // This script was new in 0.4.0.
        self.snapshot.0.contains_key("pause_job")
    }

    /// Acquires a free lock for an owner that can be asked to stop. The owner belongs to another UUID than this client,
    /// so it gets no messages and cannot renew.
    pub(crate) async fn acquire_stoppable(&mut self, lock: &Resource) -> Owner {
        let mut owner = self.owner(lock);
        owner.id = format!("{STOPPABLE_CLIENT}:{}", owner.number);
        self.take(&owner, "try").await.token();
        owner
    }

    /// Removes a waiter from the queue, unless it has a grant.
    pub(crate) async fn withdraw(&mut self, owner: &Owner) -> Withdrawal {
        assert!(self.is_since_0_4(), "earlier releases have no withdrawals");
        let resource = &owner.resource;
        let mut args = vec![&*owner.id, RETENTION, CLIENT, "0", "waiter", "", "", "0"];
        if !resource.is_lock() {
            args.push(resource.kind);
        }
        let fields = self.eval(&resource.script("pass"), &self.all_keys(resource), &args).await.array();
        assert_eq!(fields[0].text(), "not", "the withdrawal has released a hold: {fields:?}");
        let token = if resource.is_lock() {
            (fields[5].text() == owner.id).then(|| field(&fields[6].text(), 't'))
        } else {
            find_grant(&fields[3].text(), owner)
        };
        let was_queued = number(&fields[if resource.is_lock() { 3 } else { 5 }]) == 1;
        match token {
            Some(token) => Withdrawal::Granted(token),
            None if was_queued => Withdrawal::Removed,
            None => Withdrawal::NotQueued,
        }
    }

    /// The reply has the fields of the record as they are stored, and the client leaves out the expired holds.
    pub(super) async fn inspect_shares_0_4(&mut self, resource: &Resource) -> Inspection {
        let Keys { name, queue, permits, .. } = self.keys(resource);
        let fields = self.eval("shares/look", &[name, queue, permits], &[resource.kind]).await.array();
        assert_eq!(fields[0].text(), "there", "the old client sees another kind of record: {fields:?}");
        let now = number(&fields[1]);
        let mut inspection = Inspection { waiters: number(&fields[4]), ..Inspection::default() };
        for (owner, value) in fields[6].pairs() {
            // A hold is `<state><share> e<end> t<token> s<since> l<lease> <who>`. The other fields are one word.
            let words: Vec<_> = value.splitn(6, ' ').collect();
            if words.len() < 5 || field(&value, 'e') <= now {
                continue;
            }
            let share = words[0][1..].split(['+', '/']).next().unwrap();
            inspection.used += share.parse::<u64>().unwrap();
            let info = words.get(5).copied().unwrap_or_default().to_owned();
            inspection.holders.push(Holder {
                owner,
                token: field(&value, 't'),
                lease_ms: field(&value, 'l'),
                info,
            });
        }
        inspection.holders.sort_by_key(|holder| holder.token);
        // A latch has a count but no holders.
        if resource.kind == "l" && !fields[2].text().is_empty() {
            inspection.used = field(&fields[2].text(), 'u');
        }
        inspection
    }
}

/// Returns the token of `owner` in a list of grants, each of which is `<owner> <token> <ttl ms>`.
fn find_grant(grants: &str, owner: &Owner) -> Option<u64> {
    let words: Vec<_> = grants.split(' ').collect();
    words.chunks_exact(3).find(|grant| grant[0] == owner.id).map(|grant| grant[1].parse().unwrap())
}
