//! Sends random requests in groups and singly, and compares the results.

use std::collections::{BTreeMap, BTreeSet};

use leasehold_testkit::stats;

use super::fast_path::mask_timestamps;
use super::*;
use crate::backend::api::{Change, ChangeOp};
use crate::types::{Busy, Holder};

const PERMITS: u64 = 3;

/// What an owner asks for in each of its requests.
#[derive(Debug, Clone, Copy)]
struct Member {
    owner: OwnerId,
    share: Share,
    waits: bool,
    max_waiters: u32,
    holder_info: &'static str,
}

#[derive(Debug)]
enum Step {
    /// With `has_tickets`, the members that have a ticket send it.
    Join {
        members: Vec<Member>,
        has_tickets: bool,
    },
    Leave {
        owners: Vec<OwnerId>,
        is_withdrawal: bool,
        tombstone: Option<Duration>,
    },
    Resize(OwnerId, u64),
}

fn random_member(rng: &mut fastrand::Rng, kind: Kind, owner: OwnerId) -> Member {
    let share = match kind {
        Kind::Lock if rng.u8(..5) == 0 => Share::UNTIL_FREE,
        Kind::Lock => Share::LOCK,
        Kind::RwLock => rng.choice([Share::READER, Share::WRITER]).unwrap(),
        _ => Share { count: rng.choice([1, 1, 1, 2, PERMITS]).unwrap(), capacity: PERMITS },
    };
    let max_waiters = rng.choice([0, 0, 0, 6]).unwrap();
    let holder_info = rng.choice(["wfirst", "wsecond", ""]).unwrap();
    Member { owner, share, waits: rng.u8(..6) > 0, max_waiters, holder_info }
}

/// Earlier owners take part again, so that some members are queued, hold the lock or have a tombstone.
fn random_steps(rng: &mut fastrand::Rng, kind: Kind, client: &mut Client) -> Vec<Step> {
    let mut known = Vec::<Member>::new();
    let mut steps = Vec::new();
    for _ in 0..8 {
        let mut members: Vec<_> = known.iter().copied().filter(|_| rng.u8(..3) == 0).collect();
        if kind == Kind::Semaphore && rng.u8(..8) == 0 {
            steps.push(Step::Resize(client.new_owner(), rng.u64(..=PERMITS)));
        } else if members.is_empty() || rng.bool() {
            for _ in 0..rng.usize(1..10) {
                let member = random_member(rng, kind, client.new_owner());
                known.push(member);
                members.push(member);
            }
            rng.shuffle(&mut members);
            steps.push(Step::Join { members, has_tickets: rng.bool() });
        } else {
            let owners = members.iter().map(|member| member.owner).collect();
            steps.push(Step::Leave {
                owners,
                is_withdrawal: rng.bool(),
                tombstone: rng.bool().then_some(LEASE),
            });
        }
    }
    steps
}

/// The replies of a step by owner, and the owners whose grants they report.
type Outcome = (BTreeMap<u64, String>, BTreeSet<u64>);

struct Run<'a> {
    client: &'a Client,
    admin: Admin,
    keys: Keys,
    is_grouped: bool,
    tickets: BTreeMap<u64, Ticket>,
}

impl Run<'_> {
    async fn step(&mut self, step: &Step) -> Outcome {
        match step {
            Step::Join { members, has_tickets } => self.join(members, *has_tickets).await,
            Step::Leave { owners, is_withdrawal, tombstone } => {
                self.leave(owners, *is_withdrawal, *tombstone).await
            }
            &Step::Resize(owner, size) => {
                let change = Change { keys: &self.keys, owner, op: ChangeOp::Resize(Some(size)) };
                self.client.server.change(change, TIMEOUT).await.unwrap();
                Outcome::default()
            }
        }
    }

    async fn join(&mut self, members: &[Member], has_tickets: bool) -> Outcome {
        let request = |&Member { owner, share, waits, max_waiters, holder_info }: &Member| {
            let ticket = self.tickets.get(&owner.count).copied().filter(|_| has_tickets);
            let mode = if waits { Mode::Wait(ticket) } else { Mode::Try };
            Acquire { share, max_waiters, holder_info, ..acquire_request(&self.keys, owner, mode) }
        };
        let requests: Vec<_> = members.iter().map(request).collect();
        let mut replies = Vec::new();
        if self.is_grouped {
            replies = self.client.server.acquire_group(&requests, TIMEOUT).await.unwrap();
        } else {
            for request in requests {
                replies.push(self.client.server.acquire(request, TIMEOUT).await);
            }
        }
        let mut outcome = Outcome::default();
        for (member, reply) in members.iter().zip(replies) {
            let reply = reply.unwrap();
            let description = match &reply.body {
                AcquireReply::Held { unclaimed, .. } => format!("held, unclaimed: {unclaimed}"),
                AcquireReply::Queued { ticket, position, requeued, contention, .. } => {
                    self.tickets.insert(member.owner.count, *ticket);
                    format!("queued at {position}, again: {requeued}, {}", describe(contention))
                }
                AcquireReply::Busy(busy) => format!("busy, {}", describe(busy)),
                AcquireReply::QueueFull(busy) => format!("full, {}", describe(busy)),
                AcquireReply::Free { .. } => "free".to_owned(),
                AcquireReply::OwnerEnded => "ended".to_owned(),
            };
            outcome.0.insert(member.owner.count, description);
            outcome.1.extend(reply.grants.iter().map(|grant| grant.owner.count));
        }
        outcome
    }

    async fn leave(
        &mut self,
        owners: &[OwnerId],
        is_withdrawal: bool,
        tombstone: Option<Duration>,
    ) -> Outcome {
        let queue = self.queue().await;
        let mut owners = owners.to_vec();
        owners.sort_by_key(|owner| queue.iter().position(|waiter| *waiter == owner.to_string()));
        let keys = self.keys.clone();
        let request = |&owner: &OwnerId| {
            let target = if is_withdrawal { Target::Waiter(owner) } else { Target::Own(owner) };
            Release { keys: &keys, target, tombstone, min_hold: Duration::ZERO }
        };
        let mut replies = Vec::new();
        if self.is_grouped {
            let requests: Vec<_> = owners.iter().map(request).collect();
            let results = self.client.server.release_group(&requests, TIMEOUT).await.unwrap();
            replies.extend(owners.into_iter().zip(results));
        } else {
            for class in self.classes(&owners).await {
                for owner in self.in_order_of_leaving(class).await {
                    replies.push((owner, self.client.server.release(request(&owner), TIMEOUT).await));
                }
            }
        }
        let mut outcome = Outcome::default();
        for (owner, reply) in replies {
            let reply = reply.unwrap();
            let description = match reply.body {
                ReleaseReply::Released { .. } => "released".to_owned(),
                ReleaseReply::NotHeld { queued, found, .. } => {
                    format!("{found:?}, queued: {queued}, {:?}", reply.blocker.as_deref().map(describe))
                }
            };
            outcome.0.insert(owner.count, description);
            outcome.1.extend(reply.grants.iter().map(|grant| grant.owner.count));
        }
        outcome
    }

    /// Splits `owners` by the share in their entries, as the script does.
    async fn classes(&mut self, owners: &[OwnerId]) -> Vec<Vec<OwnerId>> {
        let entries = self.hash(&self.keys.waiters().concat()).await;
        let mut classes = Vec::<(Option<&str>, Vec<OwnerId>)>::new();
        for owner in owners {
            let share = entries.get(&format!("w:{owner}")).and_then(|entry| entry.split(' ').nth(3));
            match classes.iter_mut().find(|class| class.0 == share) {
                Some(class) => class.1.push(*owner),
                None => classes.push((share, vec![*owner])),
            }
        }
        classes.into_iter().map(|class| class.1).collect()
    }

    /// A class leaves from the end of the queue, and its holders come last.
    async fn in_order_of_leaving(&mut self, class: Vec<OwnerId>) -> Vec<OwnerId> {
        let record = self.hash(&self.keys.shared_name()).await;
        let (holders, waiters): (Vec<_>, Vec<_>) =
            class.into_iter().partition(|owner| record.contains_key(&owner.to_string()));
        waiters.into_iter().rev().chain(holders).collect()
    }

    async fn hash(&mut self, key: &str) -> BTreeMap<String, String> {
        let fields = admin_call(&mut self.admin, &["HGETALL", key]).await.pairs();
        fields.into_iter().map(|(field, value)| (field, mask_timestamps(&value))).collect()
    }

    async fn queue(&mut self) -> Vec<String> {
        admin_call(&mut self.admin, &["ZRANGE", &self.keys.queue().concat(), "0", "-1"]).await.texts()
    }

    async fn state(&mut self) -> ([BTreeMap<String, String>; 2], Vec<String>) {
        let record = self.hash(&self.keys.shared_name()).await;
        let waiters = self.hash(&self.keys.waiters().concat()).await;
        ([record, waiters], self.queue().await)
    }
}

/// The holds of one script call expire together, so a shared primitive may name any of them.
fn describe(busy: &Busy) -> String {
    let holder = busy.holder().map(|holder| matches!(holder, Holder::Client(_)));
    format!("holder: {holder:?}, place: {:?}, smaller: {}", busy.place(), busy.has_smaller_holders)
}

#[tokio::test]
async fn a_group_does_what_its_members_would_do_singly() {
    let server = TestServer::dedicated().await;
    let mut client = Client::new(&server).await;
    client.ensure_subscribed().await;
    // The general paths call `HLEN`, and followers do not.
    let mut hlen_calls = [0; 2];
    for seed in 0..crate::base::test_size::choose(30, 150, 1_500) {
        let kind = [Kind::Lock, Kind::Semaphore, Kind::RwLock][seed % 3];
        let steps = random_steps(&mut fastrand::Rng::with_seed(seed as u64), kind, &mut client);
        let mut results = Vec::new();
        for (is_grouped, calls) in [false, true].into_iter().zip(&mut hlen_calls) {
            let keys = keys(&server, &format!("{seed}-{is_grouped}")).of_kind(kind);
            let mut run = Run {
                client: &client,
                admin: server.admin().await,
                keys,
                is_grouped,
                tickets: BTreeMap::new(),
            };
            let earlier = stats(&mut run.admin).await;
            let mut result = Vec::new();
            for step in &steps {
                result.push((run.step(step).await, run.state().await));
            }
            *calls += (stats(&mut run.admin).await - earlier).of("hlen");
            results.push(result);
        }
        for ((singly, grouped), step) in results[0].iter().zip(&results[1]).zip(&steps) {
            assert_eq!(grouped, singly, "seed {seed}, {kind:?}: {step:?}");
        }
    }
    assert_all_expire_but_sizes(&server).await;
    let [singly, grouped] = hlen_calls;
    assert!(grouped * 4 < singly * 3, "too few requests were followers: {hlen_calls:?}");
}

/// The size of a semaphore that was resized is the only key without an expiry.
async fn assert_all_expire_but_sizes(server: &TestServer) {
    let mut admin = server.admin().await;
    for key in leasehold_testkit::keys(&mut admin).await {
        if key.ends_with(":permits") {
            admin_call(&mut admin, &["DEL", &key]).await;
        }
    }
    assert_all_expire(server).await;
}
