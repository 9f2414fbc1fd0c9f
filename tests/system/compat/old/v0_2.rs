//! The requests of 0.1.0 whose arguments or replies are different since 0.2.0.

use super::reply::Inspection;
use super::{CLIENT, HOLDER_INFO, Keys, LEASE, OldClient, Owner, RETENTION, Resource};

impl OldClient {
    pub(super) fn is_since_0_2(&self) -> bool {
        // This script was new in 0.2.0.
        self.snapshot.0.contains_key("check_slot")
    }

    /// A release has no queue key, and the owners are one string of numbers.
    pub(super) async fn gather_0_2(&mut self, acquires: &[Owner], releases: &[Owner]) -> (u64, String) {
        let acquired = || acquires.iter().map(|owner| self.keys(&owner.resource));
        let released = || releases.iter().map(|owner| self.keys(&owner.resource));
        let keys: Vec<_> = acquired()
            .flat_map(|keys| [keys.name, keys.queue, keys.waiters])
            .chain(released().map(|keys| keys.waiters))
            .chain(acquired().map(|keys| keys.fence))
            .chain(released().map(|keys| keys.name))
            .collect();
        let count = acquires.len().to_string();
        let numbers: String =
            acquires.iter().chain(releases).map(|owner| owner.number.to_string() + " ").collect();
        let mut args = vec![RETENTION, &count, CLIENT, &numbers];
        if !acquires.is_empty() {
            args.extend([LEASE, HOLDER_INFO]);
        }
        let reply = self.eval("gather", &keys, &args).await.text();
        let (token, results) = reply.split_at(reply.len() - acquires.len() - releases.len());
        (token.parse().unwrap(), results.to_owned())
    }

    /// The reply has the requested size before the holders.
    pub(super) async fn inspect_shares_0_2(&mut self, resource: &Resource) -> Inspection {
        let Keys { name, queue, permits, .. } = self.keys(resource);
        let mut fields = self.eval("shares/look", &[name, queue, permits], &[resource.kind]).await.array();
        if fields[0].text() == "there" {
            fields.remove(5);
        }
        Inspection::of_shares(&fields)
    }
}
