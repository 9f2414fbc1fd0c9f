//! The requests that 0.7.0 added or changed: groups, and batches that add shares to a name with other holders.

use leasehold_testkit::Reply;

use super::reply::{AcquireResult, number};
use super::{CHECK_MAX, CLAIM, CLIENT, HOLDER_INFO, LEASE, OldClient, Owner, RETENTION, Resource};

const OTHER_CLIENT: &str = "00000000-0000-4000-8000-00000000000b";

impl OldClient {
    fn is_since_0_7(&self) -> bool {
        // This function was new in 0.7.0.
        self.snapshot.0.get("shares/gather").is_some_and(|script| script.contains("acquire_if_room"))
    }

    /// Queues `owners` for one resource, which must be unavailable. Returns the rank of each but the first, from 0.
    pub(crate) async fn join_group(&mut self, owners: &[Owner]) -> Vec<u64> {
        let resource = &owners[0].resource;
        let options = self.options(CLIENT, "wait");
        let (share, capacity) = (resource.share.to_string(), resource.capacity.to_string());
        let mut terms = vec![LEASE, RETENTION, HOLDER_INFO, &options];
        terms.extend(if resource.is_lock() { [""; 3] } else { [resource.kind, &share, &capacity] });
        let (leader, followers) = self.eval_group("join_group", owners, &terms).await;
        assert_eq!(AcquireResult::parse(&leader, 2), AcquireResult::Queued);
        followers.iter().map(|fields| number(&fields[2])).collect()
    }

    /// Withdraws `owners` from the queue of one resource. Returns the place that each but the first had, from 1.
    pub(crate) async fn leave_group(&mut self, owners: &[Owner]) -> Vec<u64> {
        let resource = &owners[0].resource;
        let kind = if resource.is_lock() { "" } else { resource.kind };
        let terms = [RETENTION, CLIENT, "0", "waiter", "", "", "0", kind];
        let (leader, followers) = self.eval_group("leave_group", owners, &terms).await;
        assert_eq!(leader[0].text(), "not", "the withdrawal has released a hold: {leader:?}");
        followers.iter().map(|fields| number(&fields[1])).collect()
    }

    /// Sends a group whose requests all have the same `terms`. Returns the reply to the first, which leads the group,
    /// and the replies to its followers.
    async fn eval_group(
        &mut self,
        script: &str,
        owners: &[Owner],
        terms: &[&str],
    ) -> (Vec<Reply>, Vec<Vec<Reply>>) {
        let resource = &owners[0].resource;
        let members: String = owners.iter().map(|owner| owner.number.to_string() + " 0 ").collect();
        let mut args = vec![CLIENT, &members];
        args.extend(terms);
        let replies = self.eval(&resource.script(script), &self.all_keys(resource), &args).await.array();
        let followers: Vec<_> = replies[1..].iter().map(Reply::array).collect();
        assert!(followers.iter().all(|fields| number(&fields[0]) == 1), "another leader in {replies:?}");
        (replies[0].array(), followers)
    }

    /// Acquires and releases shares in one batch. Returns `y` (done), `t` (acquired with a token of its own) or `n`
    /// (skipped) for each operation, and the token of each `t`.
    pub(crate) async fn gather_shares_0_7(
        &mut self,
        acquires: &[Owner],
        releases: &[Owner],
    ) -> (String, Vec<u64>) {
        assert!(self.is_since_0_7(), "earlier releases skip a name that has other holders");
        let reply = self.eval_gather_shares(acquires, releases).await;
        let mut words = reply.split(' ');
        let results = words.next().unwrap().trim_start_matches(|digit: char| digit.is_ascii_digit());
        (results.to_owned(), words.map(|token| token.parse().unwrap()).collect())
    }

    /// Deletes the record of an exclusive lock, as the server does when a grant expires unclaimed.
    pub(crate) async fn expire_grant(&mut self, lock: &Resource) {
        let key = self.key(lock);
        assert_eq!(self.connection.call(&["DEL", &key]).await.int(), 1, "no grant at {key}");
    }

    /// Acquires an exclusive lock without waiting, as another client of this release. A script never skips the waiters
    /// of its caller.
    pub(crate) async fn acquire_as_other_client(&mut self, lock: &Resource) -> Owner {
        let mut owner = self.owner(lock);
        owner.id = format!("{OTHER_CLIENT}:{}", owner.number);
        let options = self.options(OTHER_CLIENT, "try");
        let args = [&owner.id, LEASE, RETENTION, HOLDER_INFO, &options];
        let fields = self.eval("take", &self.all_keys(lock), &args).await.array();
        AcquireResult::parse(&fields, 2).token();
        owner
    }

    /// Returns the options of an acquire request by a subscribed client.
    fn options(&self, client: &str, mode: &str) -> String {
        format!("{CLAIM} {mode} 0 {CHECK_MAX} 0 {client} c {}", self.channel(client))
    }
}
