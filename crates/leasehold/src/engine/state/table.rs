//! The table of a client's owners, and the indexes that are kept in step with it.
//!
//! The renewal queue finds a hold by its wake-up time. A change of that time must therefore also move the hold in the
//! queue.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::holders::{HolderKey, Holders};
use super::lifecycle::Lifecycle;
use super::long_hold::CountedAges;
use super::record::Record;
use super::renewal_queue::{RenewalQueue, bucket_end};
use super::spec::Spec;
use super::tracked::Tracked;
use super::waitlist::Waitlist;
use crate::backend::api::Renew;
use crate::base::warning_limit::LockWarningLimit;
use crate::base::{Clock, LostReason, Moment, metrics};
use crate::lease::{Schedule, Step};

/// How late the renewal task may be before the backstop looks for expired holds, and how often it then looks.
const BACKSTOP_DELAY: Duration = Duration::from_millis(10);

pub(crate) enum OwnerState {
    Held(Box<Hold>),
    /// Another process may adopt the hold, under a new owner. Messages about this owner are ignored until its deadline,
    /// when it is released in case no process has adopted it.
    HandedOff(Arc<Record>),
    /// A release is in progress, so messages about the owner are ignored.
    Releasing,
}

/// A live hold and its renewal state.
pub(crate) struct Hold {
    /// The state that the hold shares with its guards.
    pub(crate) record: Arc<Record>,
    /// Decides when the hold is renewed next and when it expires.
    pub(crate) schedule: Schedule,
    /// Set if the hold started from a grant that is still unclaimed. Its next request is then the claim.
    pub(crate) unclaimed: Option<Arc<Spec>>,
    /// Whether the hold is in [`Table::tracked`].
    pub(crate) tracked: bool,
    /// Identifies the lock and the task that is assumed to own the guard. It is the hold's entry in `Table::holders`.
    pub(crate) holder: HolderKey,
    /// What the hold has added to the gauge of long holds.
    pub(crate) ages: CountedAges,
}

impl Hold {
    /// Returns when the renewal task must next look at this hold, for its lease or for its limits.
    fn wake_at(&self) -> Moment {
        self.schedule.wake_at().min(self.record.limit_check_at())
    }
}

/// The work that the renewal task must do now.
#[derive(Default)]
pub(crate) struct Due {
    /// The renewal requests to send.
    pub(crate) renewals: Vec<Renew>,
    /// The holds whose grants must be claimed, with the options from which each claim is built.
    pub(crate) claims: Vec<(Arc<Record>, Arc<Spec>)>,
    /// The holds to report as lost, because they have reached their deadline, `max_hold` or `stall_after`.
    pub(crate) expired: Vec<(Arc<Record>, LostReason)>,
    /// The handed-off holds to release, because their deadline has passed.
    pub(crate) expired_hand_offs: Vec<Arc<Record>>,
}

/// All owners of one client, indexed by the counter in their owner ID.
#[derive(Default)]
pub(crate) struct Table {
    owners: BTreeMap<u64, OwnerState>,
    /// The owners that are still acquiring. They are not in `owners`.
    pub(crate) waitlist: Waitlist,
    /// The held and handed-off owners by wake-up time, so that the renewal task visits only those that are due.
    renewals: RenewalQueue,
    /// Finds the holds that an invalidation concerns.
    pub(crate) tracked: Tracked,
    /// Which task holds which lock. It is used to warn of a deadlock when a task waits for a lock that it holds.
    pub(crate) holders: Holders,
    /// Limits the warnings about long waits, separately from those about deadlocks, which they must not use up.
    pub(crate) long_wait_warnings: LockWarningLimit,
    /// When the renewal task wakes unless it is notified.
    renewal_wakeup: Moment,
    /// When the backstop checks this table unless it is woken. `None` if it has no plan to.
    backstop_check: Option<Moment>,
    /// Decides which calls may still add an owner or start a hold.
    pub(crate) lifecycle: Lifecycle,
    clock: Clock,
}

impl Table {
    pub(crate) fn new(clock: Clock) -> Self {
        Self { clock, ..Self::default() }
    }

    pub(crate) fn get(&self, owner: u64) -> Option<&OwnerState> {
        self.owners.get(&owner)
    }

    /// Returns `true` if the owner has finished, and its release too.
    pub(crate) fn is_finished(&self, owner: u64) -> bool {
        self.waitlist.get(owner).is_none() && self.get(owner).is_none()
    }

    pub(crate) fn hold(&self, owner: u64) -> Option<&Hold> {
        if let OwnerState::Held(hold) = self.get(owner)? { Some(hold) } else { None }
    }

    pub(crate) fn held_records(&self) -> Vec<Arc<Record>> {
        self.owners.keys().filter_map(|owner| Some(self.hold(*owner)?.record.clone())).collect()
    }

    /// Removes an owner from the table and from all indexes.
    pub(crate) fn remove(&mut self, owner: u64) -> Option<OwnerState> {
        let mut state = self.owners.remove(&owner)?;
        match &mut state {
            OwnerState::Held(hold) => {
                self.renewals.remove(hold.wake_at(), owner);
                if hold.tracked {
                    self.tracked.remove(&hold.record.keys, owner);
                }
                self.holders.remove(hold.holder);
                hold.ages.clear(&hold.record.class);
                metrics::hold_ended(&hold.record.class, &self.clock, hold.record.acquired_at);
            }
            OwnerState::HandedOff(record) => self.renewals.remove(record.deadline(), owner),
            OwnerState::Releasing => {}
        }
        Some(state)
    }

    /// Makes an owner a holder. Returns `true` if its first renewal is due before the renewal task wakes.
    pub(crate) fn insert_hold(&mut self, hold: Hold) -> bool {
        let owner = hold.record.owner.count;
        let due = hold.wake_at();
        self.waitlist.remove(owner);
        self.remove(owner);
        self.holders.insert(hold.holder);
        metrics::hold_started(&hold.record.class);
        self.renewals.insert(due, owner);
        self.owners.insert(owner, OwnerState::Held(Box::new(hold)));
        let is_earlier = due < self.renewal_wakeup;
        self.renewal_wakeup = self.renewal_wakeup.min(due);
        is_earlier
    }

    /// Records that the guard of a hold now belongs to the current task. The task that acquired the lock can then wait
    /// for it again without getting the deadlock warning.
    pub(crate) fn move_to_current_task(&mut self, owner: u64) {
        if let Some(OwnerState::Held(hold)) = self.owners.get_mut(&owner)
            && hold.holder != HolderKey::NO_TASK
        {
            self.holders.remove(hold.holder);
            hold.holder = HolderKey::current(&hold.record.keys);
            self.holders.insert(hold.holder);
        }
    }

    /// Changes a hold's renewal state and reschedules it. Returns `None` if the hold has ended.
    pub(crate) fn update_hold<T>(&mut self, owner: u64, update: impl FnOnce(&mut Hold) -> T) -> Option<T> {
        let OwnerState::Held(hold) = self.owners.get_mut(&owner)? else { return None };
        let old_due = hold.wake_at();
        let result = update(hold);
        self.renewals.reschedule(old_due, hold.wake_at(), owner);
        Some(result)
    }

    /// Returns the shared holds that must be checked because the server has reported a change to their key, which may
    /// have removed them or asked them to stop. Each is returned once, until another report or a failed check.
    pub(crate) fn take_changed_shares(&mut self) -> Vec<Renew> {
        let owners = self.tracked.take_changed_shares();
        // The requests are sent as reads that renew nothing. `track` asks the server to report the next change too.
        let request = |Hold { record, schedule, .. }: &Hold| Renew {
            keys: record.keys.clone(),
            owner: record.owner,
            lease: schedule.lease(),
            records_lease: false,
            track: true,
        };
        owners.into_iter().filter_map(|owner| self.hold(owner).map(request)).collect()
    }

    /// Stops renewing a hold that another process may adopt, and schedules its release for its deadline.
    pub(crate) fn hand_off(&mut self, owner: u64) {
        if let Some(OwnerState::Held(hold)) = self.remove(owner) {
            self.renewals.insert(hold.record.deadline(), owner);
            self.owners.insert(owner, OwnerState::HandedOff(hold.record));
        }
    }

    /// Marks an owner as being released, until [`end_release`](Self::end_release).
    pub(crate) fn begin_release(&mut self, owner: u64) {
        self.remove(owner);
        self.owners.insert(owner, OwnerState::Releasing);
    }

    /// Removes an owner whose release has ended. An owner in any other state stays in the table.
    pub(crate) fn end_release(&mut self, owner: u64) {
        if matches!(self.get(owner), Some(OwnerState::Releasing)) {
            self.owners.remove(&owner);
        }
    }

    /// Returns and remembers the time until which the renewal task sleeps.
    ///
    /// A planned wake-up is kept even if its hold has ended. Otherwise each of a series of short holds would have
    /// to notify the task.
    pub(crate) fn next_renewal(&mut self, now: Moment) -> Moment {
        let next = self.renewals.next_due().unwrap_or(Moment::NEVER);
        // A planned wake-up that is not in the future has already happened, so it is discarded.
        self.renewal_wakeup = if self.renewal_wakeup > now { next.min(self.renewal_wakeup) } else { next };
        self.renewal_wakeup
    }

    /// Plans a check by the backstop for a new hold. Returns `true` if the backstop must be woken for that.
    pub(crate) fn plan_backstop_check(&mut self) -> bool {
        let Some(next) = self.renewals.next_due().map(|due| due + BACKSTOP_DELAY) else { return false };
        let is_earlier = self.backstop_check.is_none_or(|planned| next < planned);
        if is_earlier {
            self.backstop_check = Some(next);
        }
        is_earlier
    }

    /// Returns the holds that the renewal task should have visited by now, and when the backstop must check again.
    pub(crate) fn overdue_holds(&mut self, now: Moment) -> (Vec<Arc<Record>>, Moment) {
        // As in `next_renewal`, a plan is kept even if its hold has ended.
        if let Some(planned) = self.backstop_check.filter(|planned| *planned > now) {
            return (Vec::new(), planned);
        }
        let overdue =
            self.renewals.peek_due(now).filter_map(|owner| Some(self.hold(owner)?.record.clone())).collect();
        self.backstop_check = self.renewals.next_due().map(|due| due.max(now) + BACKSTOP_DELAY);
        (overdue, self.backstop_check.unwrap_or(Moment::NEVER))
    }

    /// Collects the work that is due, including renewals due by `horizon`, and marks its requests as in flight.
    /// Holds that are not due are not visited.
    pub(crate) fn take_due(&mut self, now: Moment, horizon: Moment) -> Due {
        // The queue returns whole buckets, so the horizon is rounded up to let all of their holds renew together.
        let horizon = bucket_end(horizon);
        let mut due = Due::default();
        for owner in self.renewals.take_due(horizon) {
            match self.owners.get_mut(&owner) {
                Some(OwnerState::Held(hold)) => {
                    advance(hold, now, horizon, &mut self.tracked, &mut due);
                    self.renewals.insert(hold.wake_at(), owner);
                }
                Some(OwnerState::HandedOff(record)) if now >= record.deadline() => {
                    due.expired_hand_offs.push(record.clone());
                    self.begin_release(owner);
                }
                // Its bucket was taken before its deadline, so it goes back into the queue.
                Some(OwnerState::HandedOff(record)) => self.renewals.insert(record.deadline(), owner),
                _ => {}
            }
        }
        due
    }

    /// Gives up on all renewals in flight, after the renewal task has panicked. The panic may have interrupted an
    /// update, so the renewal queue is rebuilt.
    pub(crate) fn abandon_renewals(&mut self, now: Moment) {
        self.renewals = RenewalQueue::default();
        for (owner, state) in &mut self.owners {
            match state {
                OwnerState::Held(hold) => {
                    // If a request was in flight, this makes a new one due at once.
                    hold.schedule.abandon_request(now);
                    self.renewals.insert(hold.wake_at(), *owner);
                }
                OwnerState::HandedOff(record) => self.renewals.insert(record.deadline(), *owner),
                OwnerState::Releasing => {}
            }
        }
    }
}

/// Advances the schedule of a hold whose bucket is due, and adds any resulting work to `due`.
fn advance(hold: &mut Hold, now: Moment, horizon: Moment, tracked: &mut Tracked, due: &mut Due) {
    let Hold { record, schedule, .. } = hold;
    // `max_hold` and `stall_after` end a hold even if its lease could be renewed.
    if let Some(reason) = record.check_limit(now) {
        return due.expired.push((record.clone(), reason));
    }
    match schedule.step(now) {
        Step::Expired => due.expired.push((record.clone(), record.expiry_reason())),
        // The hold is not due by `horizon`, is waiting for a reply, or must not renew early because its next request is
        // a retry or follows an invalidation. If a reply is outstanding, `woke_idle` moves the next wake-up to the
        // deadline, because nothing can be sent before that reply.
        Step::Wait(_) if !schedule.may_renew_early(horizon) => schedule.woke_idle(),
        // A hold in `Wait` is due by `horizon`, and renews early to join this batch.
        Step::Renew | Step::Wait(_) => {
            let keys = &record.keys;
            let owner = record.owner;
            let lease = schedule.begin_request(now);
            hold.ages.update(record, schedule.kind(), now);
            // Tracking starts with a hold's first request. If the client already tracks its maximum number of holds,
            // `insert` returns `false`, and the next renewal tries again.
            if !hold.tracked {
                hold.tracked = tracked.insert(keys, owner.count);
            }
            match &hold.unclaimed {
                Some(spec) => due.claims.push((record.clone(), spec.clone())),
                None => due.renewals.push(Renew {
                    keys: keys.clone(),
                    owner,
                    lease,
                    records_lease: false,
                    track: hold.tracked,
                }),
            }
        }
    }
}
