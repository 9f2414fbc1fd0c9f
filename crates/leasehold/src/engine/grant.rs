//! A hand-over: the grant is read, and its work starts. Where it is not certain for how long the hold is ours, it is
//! claimed first.

use tracing::{debug, trace};

use super::acquisition::{Acquisition, Won};
use super::context::Context;
use super::pending_acquire::{Spec, Stage};
use super::release::Job;
use super::table::State;
use crate::backend::api::{Backend, Grant, Ownership};
use crate::base::clock::{self, Moment};
use crate::base::key::{Keys, Kind};
use crate::lease::{self, Early, HandedOver, Told};
use crate::types::error::{Error, Phase as At};

impl Context {
    pub(crate) fn all_granted(&self, grants: &[Grant], sent: Option<Moment>) {
        for grant in grants {
            self.granted(grant, sent);
        }
    }

    /// Takes in a grant, from a push or from the reply to a request sent at `sent`.
    ///
    /// One for an owner that is gone is passed on at once, and once; the claim lease bounds whatever is lost
    /// on the way.
    pub(crate) fn granted(&self, grant: &Grant, sent: Option<Moment>) {
        if grant.owner.client != self.client {
            return;
        }
        let owner = grant.owner.count;
        let now = clock::now();
        let mut table = self.table();
        match table.get(owner) {
            Some(State::PendingAcquire(asking)) => {
                let meant = asking.waits
                    && asking.spec.keys.name() == grant.lock
                    && asking.spec.keys.kind() == grant.kind
                    && matches!(asking.stage, Stage::Waiting)
                    && asking.granted != Some(grant.token);
                if !meant {
                    trace!(lock = grant.lock, owner = %grant.owner, "a grant that says nothing new");
                    return;
                }
                let keys = asking.spec.keys.clone();
                debug!(lock = grant.lock, owner = %grant.owner, token = grant.token, "granted");
                if let Some(asking) = table.asking(owner) {
                    asking.granted = Some(grant.token);
                    asking.queued = false;
                }
                let told = match sent {
                    Some(sent) => Told::Reply { sent },
                    None => Told::Push { arrived: now, stamp: grant.stamp },
                };
                let hold = HandedOver { token: grant.token, remaining: grant.remaining, told };
                let waker = table.turn(owner, Stage::Granted(hold));
                // Whoever else waits here is served when this hold is claimed and released, or ends.
                let pace = self.pace(&table, &keys);
                if table.waited.arm_by(&keys, now + self.check_in(grant.remaining, pace)) {
                    self.checks.notify_one();
                }
                drop(table);
                if let Some(waker) = waker {
                    waker.wake();
                }
            }
            // A late or doubled word about a hold that is known.
            Some(State::Held(_) | State::HandedOff(_) | State::Passing) => {}
            None => {
                if matches!(grant.kind, Kind::Latch | Kind::Barrier) {
                    // It was told that it may go, and is gone: nothing was written for it.
                    return;
                }
                let Ok(keys) = Keys::new("", &grant.lock) else { return };
                let keys = keys.of_kind(grant.kind);
                if sent.is_some_and(|sent| table.waited.passed_since(&keys, sent)) {
                    // The reply may speak of a hold that was released after its script ran.
                    return;
                }
                // Every further answer names it too, until that is done.
                table.begin_late_pass(owner);
                drop(table);
                debug!(lock = grant.lock, owner = %grant.owner, "a grant for an owner that is gone is passed on");
                self.pass_later(Job::of_owner(&keys, grant.owner, false));
            }
        }
    }
}

/// Whether a hold may begin before it is claimed. The holds of other kinds may not: what a reply tells of them names
/// no last holder. Nor may a fixed one, whose end is known when it begins.
pub(super) fn may_begin_early(spec: &Spec, server: &dyn Backend) -> bool {
    let plain = spec.keys.kind() == Kind::Lock && spec.kind == lease::Kind::Renewed;
    plain && !spec.confirm_first && server.status(&spec.keys).run_id.is_some()
}

impl Acquisition {
    /// Begins the hold that was written for this owner, or claims it first.
    pub(crate) async fn begin(&mut self, hold: HandedOver) -> Result<Won, Error> {
        match self.early(&hold) {
            Some(early) => self.hold_early(hold.token, early),
            None => self.claim(hold.until()).await,
        }
    }

    fn early(&self, hold: &HandedOver) -> Option<Early> {
        if !may_begin_early(&self.spec, &*self.context.backend) {
            return None;
        }
        let now = clock::now();
        let (claim, margin) = (lease::claim_time(self.spec.lease), self.context.margin(now));
        let early = self.context.table().waited.anchors(&self.spec.keys)?.start(hold, claim, now, margin)?;
        // The reply to the claim must have time to arrive, or the work would start only to be stopped.
        (early.deadline.since(early.claim_at.max(now))
            > self.context.backend.status(&self.spec.keys).round_trip * 3)
            .then_some(early)
    }

    /// Claims the hold that was written for this owner, until about `until`.
    async fn claim(&mut self, until: Moment) -> Result<Won, Error> {
        self.at = At::Claim;
        let sent = clock::now();
        let mut retry = 0;
        loop {
            let spec = &*self.spec;
            let within = self.context.settings.command_timeout;
            match self
                .context
                .backend
                .claim(spec.claim(self.owner), within.into())
                .await
                .map(|reply| reply.body)
            {
                Ok(Ownership::Yes { token, remaining }) => return self.hold(sent, token, remaining),
                Ok(Ownership::No(found)) => {
                    debug!(lock = spec.keys.name(), owner = %self.owner, ?found, "a grant came too late");
                    return Ok(Won::NotOurs);
                }
                Err(fault) => {
                    let delay = self.context.settings.backoff.delay(retry, &self.context.chance);
                    debug!(lock = spec.keys.name(), owner = %self.owner, %fault, retry, "a claim failed");
                    if !fault.is_temporary() {
                        return Err(self.error(fault));
                    }
                    if clock::now() + delay >= until {
                        // Unknown: the next `take` tells whether it is ours.
                        return Ok(Won::NotOurs);
                    }
                    tokio::time::sleep(delay).await;
                    retry += 1;
                }
            }
        }
    }
}
