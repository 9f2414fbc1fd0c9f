//! One method for each request of 0.1.0.
//!
//! `take`, `take_all`, `gather` and `pass` are named after the scripts of that release. They acquire, acquire
//! several locks, run a batch, and release.

use leasehold_testkit::Reply;

use super::holder_id;
use super::reply::{AcquireResult, Holder, Inspection, field, number, ownership};
use super::{
    CHECK_MAX, CLAIM, CLIENT, HOLDER_INFO, Keys, LEASE, OldClient, Owner, RETENTION, Resource, TOMBSTONE,
};

impl OldClient {
    /// Acquires a resource that must be available. Returns the owner and its token.
    pub(crate) async fn acquire(&mut self, resource: &Resource) -> (Owner, u64) {
        let owner = self.owner(resource);
        let token = self.take(&owner, "try").await.token();
        (owner, token)
    }

    pub(crate) async fn try_acquire(&mut self, resource: &Resource) -> AcquireResult {
        let owner = self.owner(resource);
        self.take(&owner, "try").await
    }

    /// Joins the queue of a resource that must be unavailable.
    pub(crate) async fn enqueue(&mut self, resource: &Resource) -> Owner {
        let owner = self.owner(resource);
        assert_eq!(self.take(&owner, "wait").await, AcquireResult::Queued);
        owner
    }

    /// Sends `take` in the mode `try` or `wait`. A queued owner sends it again to check for a grant.
    pub(crate) async fn take(&mut self, owner: &Owner, mode: &str) -> AcquireResult {
        let resource = &owner.resource;
        let (check_max, reach) = if self.subscriber.is_some() { (CHECK_MAX, "c") } else { (CLAIM, "p") };
        let options = format!("{CLAIM} {mode} 0 {check_max} 0 {CLIENT} {reach} {}", self.channel(CLIENT));
        let (share, capacity) = (resource.share.to_string(), resource.capacity.to_string());
        let mut args = vec![&*owner.id, LEASE, RETENTION, HOLDER_INFO, &options];
        if !resource.is_lock() {
            args.extend([resource.kind, &share, &capacity]);
        }
        match self.eval(&resource.script("take"), &self.all_keys(resource), &args).await {
            Reply::Array(fields) => AcquireResult::parse(&fields, if resource.is_lock() { 2 } else { 4 }),
            metadata => AcquireResult::Held(field(&metadata.text(), 't')),
        }
    }

    /// Acquires all locks or none. Returns the first lock's token.
    pub(crate) async fn take_all(&mut self, owners: &[Owner]) -> AcquireResult {
        let keys: Vec<_> = owners.iter().flat_map(|owner| self.all_keys(&owner.resource)).collect();
        let mut args = vec![LEASE, RETENTION, HOLDER_INFO];
        args.extend(owners.iter().map(|owner| &*owner.id));
        AcquireResult::parse(&self.eval("take_all", &keys, &args).await.array(), 2)
    }

    /// Acquires and releases locks in one batch. Returns the token of the acquisitions, and `y` (done) or `n`
    /// (skipped) for each operation.
    pub(crate) async fn gather(&mut self, acquires: &[Owner], releases: &[Owner]) -> (u64, String) {
        if self.is_since_0_2() {
            return self.gather_0_2(acquires, releases).await;
        }
        let acquired = || acquires.iter().map(|owner| self.keys(&owner.resource));
        let released = || releases.iter().map(|owner| self.keys(&owner.resource));
        let keys: Vec<_> = acquired()
            .flat_map(|keys| [keys.name, keys.queue, keys.waiters])
            .chain(released().flat_map(|keys| [keys.queue, keys.waiters]))
            .chain(acquired().map(|keys| keys.fence))
            .chain(released().map(|keys| keys.name))
            .collect();
        let count = acquires.len().to_string();
        let mut args = vec![RETENTION, &count];
        args.extend(acquires.iter().chain(releases).map(|owner| &*owner.id));
        if !acquires.is_empty() {
            args.extend([LEASE, HOLDER_INFO]);
        }
        let reply = self.eval("gather", &keys, &args).await.text();
        let (token, results) = reply.split_at(reply.len() - acquires.len() - releases.len());
        (token.parse().unwrap(), results.to_owned())
    }

    /// Claims a grant. Returns its token, or `None` if the owner has no grant.
    pub(crate) async fn claim(&mut self, owner: &Owner) -> Option<u64> {
        let Keys { name, waiters, .. } = self.keys(&owner.resource);
        let keys = if owner.resource.is_lock() { vec![name, waiters] } else { vec![name] };
        ownership(
            &self
                .eval(&owner.resource.script("claim"), &keys, &[&owner.id, LEASE, "renewed", HOLDER_INFO])
                .await,
        )
    }

    /// Renews a hold. Returns its token, or `None` if the owner has no hold.
    pub(crate) async fn renew(&mut self, owner: &Owner) -> Option<u64> {
        let (keys, numbers) = ([self.key(&owner.resource)], format!("{} ", owner.number));
        let result = match self.eval(&owner.resource.script("renew"), &keys, &[CLIENT, &numbers, LEASE]).await
        {
            Reply::Array(mut results) => results.remove(0),
            metadata => metadata,
        };
        match result {
            Reply::Array(fields) if fields[0].text() == "no" => None,
            Reply::Array(fields) => Some(field(&fields[1].text(), 't')),
            metadata => Some(field(&metadata.text(), 't')),
        }
    }

    /// Releases a hold or leaves the queue. Returns whether a hold was released.
    pub(crate) async fn release(&mut self, owner: &Owner) -> bool {
        if owner.resource.is_lock() {
            self.pass(&owner.resource, vec![&owner.id, RETENTION]).await
        } else {
            self.release_with_min_hold(owner, "0").await
        }
    }

    /// Releases a hold, but keeps the lock unavailable until `min_hold_ms` after it was acquired.
    pub(crate) async fn release_with_min_hold(&mut self, owner: &Owner, min_hold_ms: &str) -> bool {
        self.pass(&owner.resource, vec![&owner.id, RETENTION, CLIENT, "0", "own", "", "", min_hold_ms]).await
    }

    pub(crate) async fn force_release(&mut self, resource: &Resource, holder: &Holder) -> bool {
        let (token, channel) =
            (holder.token.to_string(), self.channel(holder.owner.split_once(':').unwrap().0));
        self.pass(resource, vec![&holder.owner, RETENTION, CLIENT, "0", "seen", &token, &channel, "0"]).await
    }

    async fn pass(&mut self, resource: &Resource, mut args: Vec<&str>) -> bool {
        if !resource.is_lock() {
            args.push(resource.kind);
        }
        match self.eval(&resource.script("pass"), &self.all_keys(resource), &args).await {
            Reply::Array(fields) => fields[0].text() == "released",
            // The fast paths reply with `released` or with the server's time.
            _ => true,
        }
    }

    /// Adopts the hold that a hand-off string describes. Returns the new token.
    pub(crate) async fn adopt(&mut self, owner: &Owner, hand_off: &str) -> Option<u64> {
        let [token, giver, remaining, ..] = hand_off.split('+').collect::<Vec<_>>()[..] else {
            panic!("0.1.0 would reject the hand-off {hand_off:?}")
        };
        let (key, token) = token.split_once('@').unwrap();
        let (sequence, holder) = token.split_once(':').unwrap();
        assert_eq!(key, self.key(&owner.resource));
        assert_eq!(holder, holder_id(giver));
        remaining.parse::<u64>().unwrap();
        let args = [giver, sequence, &owner.id, LEASE, TOMBSTONE, RETENTION, HOLDER_INFO];
        ownership(&self.eval("adopt", &self.all_keys(&owner.resource), &args).await)
    }

    /// Gives a hold a token above `floor` and returns it.
    pub(crate) async fn raise(&mut self, owner: &Owner, floor: u64) -> Option<u64> {
        let Keys { name, fence, .. } = self.keys(&owner.resource);
        let args = [&owner.id, RETENTION, &floor.to_string()];
        ownership(&self.eval(&owner.resource.script("raise"), &[name, fence], &args).await)
    }

    pub(crate) async fn inspect(&mut self, resource: &Resource) -> Inspection {
        let Keys { name, queue, permits, .. } = self.keys(resource);
        if resource.is_lock() {
            Inspection::of_lock(&self.eval("look", &[name, queue], &[]).await.array())
        } else if self.is_since_0_4() {
            self.inspect_shares_0_4(resource).await
        } else if self.is_since_0_2() {
            self.inspect_shares_0_2(resource).await
        } else {
            let reply = self.eval("shares/look", &[name, queue, permits], &[resource.kind]).await;
            Inspection::of_shares(&reply.array())
        }
    }

    /// Upgrades or downgrades a hold. `sequence` must rise with each change. Returns whether the share fits.
    pub(crate) async fn change_share(&mut self, owner: &Owner, share: u64, sequence: u64) -> bool {
        self.change(owner, "share", share, Some(sequence)).await.is_some()
    }

    pub(crate) async fn resize(&mut self, semaphore: &Resource, size: u64) {
        let owner = self.owner(semaphore);
        self.change(&owner, "size", size, None).await.unwrap();
    }

    /// Closes a latch. Returns `false` if it is closed already.
    pub(crate) async fn close_latch(&mut self, latch: &Resource, count: u64) -> bool {
        let owner = self.owner(latch);
        self.change(&owner, "set", count, None).await.is_some()
    }

    /// Counts a latch down by one and returns the remaining count.
    pub(crate) async fn count_down(&mut self, latch: &Resource) -> u64 {
        let owner = self.owner(latch);
        self.change(&owner, "down", 1, None).await.unwrap()
    }

    async fn change(&mut self, owner: &Owner, op: &str, amount: u64, sequence: Option<u64>) -> Option<u64> {
        let resource = &owner.resource;
        let capacity = if op == "share" { resource.capacity } else { 0 }.to_string();
        let (amount, sequence) = (amount.to_string(), sequence.map(|sequence| sequence.to_string()));
        let mut args = vec![CLIENT, RETENTION, &owner.id, op, &amount, &capacity, "0", resource.kind];
        args.extend(sequence.as_deref());
        let fields = self.eval("shares/change", &self.all_keys(resource), &args).await.array();
        match &*fields[0].text() {
            "yes" => Some(number(&fields[4])),
            "busy" => None,
            _ => panic!("unexpected reply {fields:?}"),
        }
    }

    /// Requests this server's vote with a token of at least `floor`. A granted vote also returns the time since
    /// which the server has had its data.
    pub(crate) async fn vote(&mut self, owner: &Owner, floor: u64) -> (AcquireResult, Option<u64>) {
        let Keys { name, fence, waiters, .. } = self.keys(&owner.resource);
        let keys = [name, fence, waiters, format!("{}leasehold:born", self.prefix)];
        match self.eval("vote", &keys, &[&owner.id, LEASE, RETENTION, HOLDER_INFO, &floor.to_string()]).await
        {
            Reply::Array(fields) => {
                (AcquireResult::parse(&fields, 2), (fields[0].text() == "yes").then(|| number(&fields[4])))
            }
            metadata => {
                (AcquireResult::Held(field(&metadata.text(), 't')), Some(field(&metadata.text(), 'b')))
            }
        }
    }

    /// Withdraws a vote. Returns `false` if the owner has none here, or if there are waiters.
    pub(crate) async fn unvote(&mut self, owner: &Owner) -> bool {
        let Keys { name, queue, .. } = self.keys(&owner.resource);
        self.eval("unvote", &[name, queue], &[&owner.id]).await.int() == 1
    }
}
