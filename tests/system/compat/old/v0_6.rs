//! The requests that 0.6.0 added: retries of jobs, and batches for semaphores and read-write locks.

use super::v0_3::job_keys;
use super::v0_4::Attempt;
use super::{CLIENT, HOLDER_INFO, LEASE, OldClient, Owner, RETENTION, Resource};

/// The index of the slot's `failure` in a `records` reply.
const SLOT_FAILURE: usize = 8;

impl OldClient {
    fn is_since_0_6(&self) -> bool {
        // This script was new in 0.6.0.
        self.snapshot.0.contains_key("retry_slot")
    }

    /// Grants one more attempt after `failed`. Returns the same as [`Self::granted_retry`].
    pub(crate) async fn retry(&mut self, lock: &Resource, failed: &Attempt) -> Option<u32> {
        let id = failed.id.to_string();
        let number = failed.number.to_string();
        let args = ["owner", &failed.owner, "id", &id, "number", &number];
        self.eval_for_retry("retry_slot", lock, &failed.slot, &args).await
    }

    /// Returns the number of the failed attempt in the slot of `attempt`, if it has been granted a retry.
    pub(crate) async fn granted_retry(&mut self, lock: &Resource, attempt: &Attempt) -> Option<u32> {
        self.eval_for_retry("check_slot", lock, &attempt.slot, &[]).await
    }

    /// Sends a script for jobs, and returns the `g` item of the slot's failure.
    async fn eval_for_retry(
        &mut self,
        script: &str,
        lock: &Resource,
        slot: &str,
        args: &[&str],
    ) -> Option<u32> {
        assert!(self.is_since_0_6(), "earlier releases ignore granted retries");
        let mut keys = self.slot_keys(lock, None);
        keys.push(format!("{}:{slot}", self.keys(lock).fence));
        let fields = self.eval(script, &job_keys(&keys), args).await.array();
        assert_eq!(fields[0].text(), "records", "0.6.0 would fail on the reply {fields:?}");
        // A failure is `<time> <number> <owner> <ID> <slot> <items>|<who>`.
        let failure = fields[SLOT_FAILURE].text();
        let (items, _) = failure.splitn(6, ' ').nth(5)?.split_once('|').unwrap();
        items.split(' ').find_map(|item| item.strip_prefix('g')?.parse().ok())
    }

    /// Acquires and releases shares in one batch. Returns the token of the acquisitions, and `y` (done) or `n`
    /// (skipped) for each operation.
    pub(crate) async fn gather_shares(&mut self, acquires: &[Owner], releases: &[Owner]) -> (u64, String) {
        let reply = self.eval_gather_shares(acquires, releases).await;
        let (token, results) = reply.split_at(reply.len() - acquires.len() - releases.len());
        (token.parse().unwrap(), results.to_owned())
    }

    pub(super) async fn eval_gather_shares(&mut self, acquires: &[Owner], releases: &[Owner]) -> String {
        assert!(self.is_since_0_6(), "earlier releases batch only exclusive locks");
        let owners = || acquires.iter().chain(releases);
        let keys: Vec<_> = owners().flat_map(|owner| self.all_keys(&owner.resource)).collect();
        let count = acquires.len().to_string();
        let numbers: String = owners().map(|owner| owner.number.to_string() + " ").collect();
        let shares: Vec<_> = acquires
            .iter()
            .map(|Owner { resource, .. }| {
                (resource.kind, resource.share.to_string(), resource.capacity.to_string())
            })
            .collect();
        let mut args = vec![RETENTION, &count, CLIENT, &numbers];
        for (kind, share, capacity) in &shares {
            args.extend([*kind, share, capacity, LEASE, HOLDER_INFO]);
        }
        self.eval("shares/gather", &keys, &args).await.text()
    }
}
