//! Single calls of the quorum backend, whose results the engine's retries would hide. The first server is the leader.

use super::*;
use crate::backend::api::{
    Acquire, AcquireReply, BackendError, Claim, LastContact, Mode, Ownership, Release, Share, Target,
};
use crate::base::OwnerId;

/// Calls the backend of a lock. Owners are given by their number.
struct Calls(Lock);

impl Calls {
    /// Connects, and acquires the lock for owner 1.
    async fn holding(f: &Fixture) -> Self {
        let calls = Self(f.quorum_lock(LONG).await);
        calls.hold(1).await;
        calls
    }

    fn owner(&self, count: u64) -> OwnerId {
        OwnerId { client: self.0.driver.context.client_id, count }
    }

    async fn acquire(&self, owner: u64, mode: Mode) -> Result<AcquireReply, BackendError> {
        let request = Acquire {
            keys: &self.0.spec.keys,
            share: Share::LOCK,
            owner: self.owner(owner),
            lease: LONG,
            claim_lease: LONG,
            mode,
            max_recheck_delay: LONG,
            last_contact: LastContact::None,
            is_unsubscribed: false,
            max_waiters: 0,
            holder_info: "wtest",
        };
        Ok(self.0.driver.context.backend.acquire(request, LEASE).await?.body)
    }

    async fn hold(&self, owner: u64) {
        let reply = self.acquire(owner, Mode::Try).await;
        assert!(matches!(reply, Ok(AcquireReply::Held { .. })), "{reply:?}");
    }

    async fn claim(&self) -> Ownership {
        let keys = &self.0.spec.keys;
        let owner = self.owner(1);
        let claim = Claim { keys, owner, lease: LONG, fixed: false, holder_info: "wtest" };
        self.0.driver.context.backend.claim(claim, LEASE.into()).await.unwrap().body
    }

    async fn fail_to_release(&self) {
        let keys = &self.0.spec.keys;
        let target = Target::Own(self.owner(1));
        let request = Release { keys, target, tombstone: None, min_hold: Duration::ZERO };
        assert!(self.0.driver.context.backend.release(request, SECOND).await.unwrap_err().is_temporary());
    }
}

fn refuse_on_majority(f: &Fixture, refuses: bool) {
    (0..2).for_each(|server| f.server(server, |server| server.set_loading(refuses)));
}

/// Its tombstones could arrive after new votes.
#[test]
fn owner_cannot_retry_while_its_votes_are_withdrawn() {
    Fixture::run(Quorum(3), async |f| {
        let calls = Calls(f.quorum_lock(LONG).await);
        refuse_on_majority(&f, true);
        assert!(calls.acquire(1, Mode::Try).await.unwrap_err().is_temporary());
        refuse_on_majority(&f, false);
        assert!(matches!(calls.acquire(1, Mode::Try).await, Ok(AcquireReply::OwnerEnded)));
        calls.hold(2).await;
    });
}

#[test]
fn a_release_that_fails_repeatedly_leaves_one_background_retry_per_server() {
    Fixture::run(Quorum(3), async |f| {
        let calls = Calls::holding(&f).await;
        refuse_on_majority(&f, true);
        for _ in 0..20 {
            calls.fail_to_release().await;
        }
        f.tap().log.clear();
        sleep(ms(1_100)).await;
        let retries = f.tap().count("release");
        assert!((2..=2 * 7).contains(&retries), "{retries} retries");
        refuse_on_majority(&f, false);
        f.assert_clean_after(SECOND * 2).await;
    });
}

/// A hand-over grants only the claim time. After a change of leader, two servers may have done so.
#[test]
fn claim_waits_for_the_slowest_server_only_if_a_vote_has_a_short_lease() {
    for grants in [1, 2] {
        Fixture::run(Quorum(3), async |f| {
            let calls = Calls::holding(&f).await;
            f.admin(0..grants, &["PEXPIRE", "a", "5000"]);
            f.world.network().machines[2].request_delay = MOMENT * 2;
            let started = Instant::now();
            let claimed = calls.claim().await;
            assert!(
                matches!(claimed, Ownership::Held { remaining, .. } if remaining > LONG / 2),
                "{claimed:?}"
            );
            assert_eq!(started.elapsed() < MOMENT, grants == 1);
        });
    }
}

/// The record that blocks the vote disappears right after it, as when the previous holder's release is late.
#[test]
fn late_busy_server_is_asked_again() {
    Fixture::run(Quorum(3), async |f| {
        let calls = Calls(f.quorum_lock(LONG).await);
        // The first vote takes two requests, because it loads the script.
        f.admin(2..3, &["SET", "a", "taken", "PX", "250"]);
        f.world.network().machines[2].request_delay = MOMENT;
        calls.hold(1).await;
        sleep(SECOND).await;
        assert!(f.has_vote(2, &calls.owner(1).to_string()));
    });
}

/// The leader replies late, and pushes no grants to the releasing client's own waiters.
#[test]
fn retried_release_notifies_the_next_local_waiter() {
    Fixture::run(Quorum(3), async |f| {
        let lock = f.quorum_lock(LONG).await;
        let guard = hold(&lock).await;
        let waiter = f.queue(&lock).await;
        f.tap().plans.push(("release", Box::new([Fault::Ignore].into_iter())));
        release(guard).await;
        release(ends_within(SECOND, waiter).await.unwrap()).await;
    });
}

/// One server has lost the hold, one releases it, and the third does not reply.
#[test]
fn release_with_too_few_replies_does_not_report_a_loss() {
    Fixture::run(Quorum(3), async |f| {
        let calls = Calls::holding(&f).await;
        f.admin(2..3, &["DEL", "a"]);
        f.freeze(0..1, true);
        calls.fail_to_release().await;
    });
}

/// A concurrent attempt has won the other servers, and withdraws shortly afterwards.
#[test]
fn attempt_that_wins_the_leader_wins_a_split_vote() {
    Fixture::run(Quorum(3), async |f| {
        let calls = Calls(f.quorum_lock(LONG).await);
        f.admin(1..3, &["SET", "a", "for a moment", "PX", "20"]);
        calls.hold(1).await;
    });
}

/// The holder's next renewal can restore the record only if the server is free.
#[test]
fn waiter_leaves_a_server_that_lost_the_record_free() {
    Fixture::run(Quorum(3), async |f| {
        let calls = Calls::holding(&f).await;
        f.admin(0..1, &["DEL", "a"]);
        assert!(matches!(calls.acquire(2, Mode::Wait(None)).await, Ok(AcquireReply::Queued { .. })));
        assert!(!f.has(0, "a"));
    });
}

/// The reply to another owner's release can report a vote as a grant, while the owner's leader is still the first
/// server.
#[test]
fn claim_finds_no_hold_on_a_leader_that_was_never_reached() {
    Fixture::run(Quorum(3), async |f| {
        f.kill(0);
        assert!(matches!(Calls(f.quorum_lock(LONG).await).claim().await, Ownership::NotHeld(_)));
    });
}
