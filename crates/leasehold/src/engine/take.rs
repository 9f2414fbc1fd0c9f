//! How a `take` is sent and its answer taken in, whoever sends it: a caller, or a check.

use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use futures_util::future::OptionFuture;
use tracing::{debug, trace};

use super::context::Context;
use super::pace::CHECK_MIN;
use super::pending_acquire::{Seen, Spec, Stage};
use super::release::Job;
use super::table::Table;
use crate::backend::api::{
    Acquire, AcquireReply, BackendError, Call, Contention, Holder, Mode, Remaining, Reply,
};
use crate::base::clock::{self, Moment};
use crate::base::key::Keys;
use crate::base::owner::OwnerId;
use crate::lease::{self, Anchor, RunId};
use crate::types::busy::Busy;

/// One `take` on its way.
pub(crate) struct AcquireCall {
    owner: OwnerId,
    spec: Arc<Spec>,
    mode: Mode,
    /// When this client will look again, at the latest.
    promise: Duration,
    sent: Moment,
    /// Who answers it, or a process before that one, whose grants have ended.
    process: Option<RunId>,
    was_queued: bool,
}

impl AcquireCall {
    /// Keeps what the reply proves about every later hand-over, if it names the holder.
    fn note_holder(&self, table: &mut Table, answer: &Result<Reply<AcquireReply>, BackendError>) {
        let Ok(Reply { at, body: AcquireReply::Queued { seen, .. } | AcquireReply::Busy(seen), .. }) = answer
        else {
            return;
        };
        // Facts that cannot be read have the token 0, which would be below all.
        let Some(Holder::Ours { token: token @ 1.., .. }) = &seen.holder else { return };
        if let (Some(process), Some(anchors)) = (self.process, table.waited.anchors(&self.spec.keys)) {
            anchors.note(process, Anchor { sent: self.sent, at: at.0, token: *token });
        }
    }
}

impl Context {
    /// Notes that a `take` of this owner goes out. `None` when the owner is gone, when there is news
    /// for it, or when one is under way already, whose answer is as good: of two, the later answer
    /// would find an owner that holds. `checks`: it is the task `waits` that sends it.
    #[inline]
    pub(crate) fn begin_take(&self, owner: OwnerId, waits: bool, checks: bool) -> Option<AcquireCall> {
        let mut table = self.table();
        let asking = table.asking(owner.count)?;
        if !asking.is_idle() {
            return None;
        }
        let sent = asking.ask();
        asking.checked = checks;
        let mode = if waits { Mode::Wait(asking.ticket) } else { Mode::Try };
        let (spec, was_queued) = (asking.spec.clone(), asking.queued);
        let promise = self.pace(&table, &spec.keys).promise();
        let process = self.backend.status(&spec.keys).run_id;
        Some(AcquireCall { owner, spec, mode, promise, sent, process, was_queued })
    }

    /// In an outage, waits until requests can be sent again. Before anything is noted of one: whoever leaves here has
    /// nothing to undo.
    #[inline]
    pub(crate) fn back<'a>(&'a self, keys: &'a Keys) -> OptionFuture<Call<'a, ()>> {
        self.backend.ready(keys, self.settings.command_timeout).into()
    }

    #[inline]
    pub(crate) fn send_take<'a>(&'a self, call: &'a AcquireCall) -> Call<'a, Reply<AcquireReply>> {
        let spec = &*call.spec;
        let take = Acquire {
            keys: &spec.keys,
            share: spec.share,
            owner: call.owner,
            lease: spec.lease,
            claim: lease::claim_time_at(spec.lease, self.backend.status(&spec.keys).round_trip),
            mode: call.mode,
            check_max: call.promise,
            max_waiters: spec.max_waiters,
            who: &spec.who,
        };
        self.backend.acquire(take, self.settings.command_timeout)
    }

    /// Takes in the answer to a `take`, whoever sent it.
    #[inline]
    pub(crate) fn took(&self, call: &AcquireCall, answer: Result<Reply<AcquireReply>, BackendError>) {
        if !self.took_free(call, &answer) {
            self.took_any(call, answer);
        }
    }

    /// The daily answer: held without a wait, which is news for this owner alone. False: it is another, and nothing was
    /// done.
    fn took_free(&self, call: &AcquireCall, answer: &Result<Reply<AcquireReply>, BackendError>) -> bool {
        let Ok(Reply { grants, more: false, body, .. }) = answer else { return false };
        let &AcquireReply::Held { token, remaining, unclaimed } = body else { return false };
        if call.was_queued || !grants.is_empty() {
            return false;
        }
        let mut table = self.table();
        let Some(asking) = table.asking(call.owner.count) else { return false };
        asking.answered(None);
        let waker = table.turn(call.owner.count, Stage::Won { sent: call.sent, token, remaining, unclaimed });
        drop(table);
        if let Some(waker) = waker {
            waker.wake();
        }
        true
    }

    #[cold]
    fn took_any(&self, call: &AcquireCall, answer: Result<Reply<AcquireReply>, BackendError>) {
        let keys = &call.spec.keys;
        let count = call.owner.count;
        let now = clock::now();
        let mut table = self.table();
        // The check that a missed push asks for could not be sent beside this one.
        let stale = table.waited.missed_since(keys, call.sent);
        if !stale {
            call.note_holder(&mut table, &answer);
        }
        let lost_queue = call.was_queued && answer.as_ref().is_ok_and(|reply| shows_a_loss(&reply.body));
        let unheard = lost_queue && table.asking(count).is_none();
        if unheard || (call.was_queued && answer.is_err()) {
            table.waited.set_unsure(keys);
        }
        let pace = self.pace(&table, keys);
        let Some(asking) = table.asking(count) else {
            let gone = table.get(count).is_none();
            drop(table);
            if let Ok(Reply { body: AcquireReply::Held { .. }, .. }) = answer
                && gone
            {
                // It left while this was under way. Its pass came behind, but once more is cheap.
                self.pass_later(Job::of_owner(keys, call.owner, true));
            }
            return;
        };
        asking.answered(answer.as_ref().err());
        let mut unsure = false;
        let mut due = None;
        let (waker, grants, more) = match answer {
            Ok(Reply { at, grants, more, body }) => {
                trace!(lock = keys.name(), owner = %call.owner, ?body, "take answered");
                let waker = match body {
                    AcquireReply::Held { token, remaining, unclaimed } => {
                        table.turn(count, Stage::Won { sent: call.sent, token, remaining, unclaimed })
                    }
                    AcquireReply::Queued { ticket, place, seen, .. } => {
                        asking.queued = matches!(asking.stage, Stage::Waiting);
                        let hopeless = hopeless(&seen);
                        let look = if stale { CHECK_MIN } else { self.check_after(&seen, keys, pace, place) };
                        due = Some(now + look);
                        if !matches!(asking.seen, Seen::Unasked) {
                            asking.seen = Seen::Last(Box::new(Busy::new(seen, at, Some(place + 1))));
                        }
                        table.set_ticket(count, ticket);
                        unsure = table.waited.take_unsure(keys);
                        news(&mut table, count, hopeless)
                    }
                    AcquireReply::Busy(seen) => {
                        asking.left_nothing();
                        let hopeless = hopeless(&seen);
                        asking.seen = Seen::Last(Box::new(Busy::new(seen, at, None)));
                        news(&mut table, count, hopeless)
                    }
                    AcquireReply::Full(seen) => {
                        asking.left_nothing();
                        let busy = Busy { queue_full: true, ..Busy::new(seen, at, None) };
                        asking.seen = Seen::Last(Box::new(busy));
                        table.turn(count, Stage::QueueFull)
                    }
                    AcquireReply::Void => table.turn(count, Stage::Void),
                };
                (waker, grants, more)
            }
            Err(fault) => {
                // Who has a ticket keeps it through a full server and any outage.
                let keeps = asking.ticket.is_some() && (fault.is_temporary() || fault.is_full());
                let waker = if keeps || !matches!(asking.stage, Stage::Waiting) {
                    due = Some(now + self.settings.backoff.cap.max(CHECK_MIN));
                    debug!(lock = keys.name(), owner = %call.owner, %fault, "a check failed");
                    asking.waker.take()
                } else {
                    table.turn(count, Stage::Failed(fault))
                };
                (waker, Vec::new(), false)
            }
        };
        if let Some(due) = due
            && table.waited.arm_for(keys, count, due)
        {
            self.checks.notify_one();
        }
        drop(table);
        if let Some(waker) = waker {
            waker.wake();
        }
        self.all_granted(&grants, Some(call.sent));
        // Behind that: who was named there has no need to ask.
        if (lost_queue || unsure) && self.table().waited.refill(keys, count) {
            self.checks.notify_one();
        }
        if more {
            self.serve_on(keys);
        }
    }
}

/// Whether the server has lost the queue in which this owner stood, or the word that let it go: its client's other
/// waiters may be in the same case. A lock that was handed over in order is still unclaimed.
fn shows_a_loss(taken: &AcquireReply) -> bool {
    matches!(taken, AcquireReply::Queued { missing: true, .. } | AcquireReply::Held { unclaimed: false, .. })
}

/// Lets an asking owner's task look again: at a hopeless lock, or at what was just learnt.
fn news(table: &mut Table, owner: u64, hopeless: Option<&'static str>) -> Option<Waker> {
    match hopeless {
        Some(why) => table.turn(owner, Stage::Hopeless(why)),
        None => table.asking(owner).and_then(|asking| asking.waker.take()),
    }
}

/// Why no lock client waits behind this, if it is so: a record that is no lock, or one that never
/// ends and whose owner we cannot know to be alive.
pub(super) fn hopeless(seen: &Contention) -> Option<&'static str> {
    match (&seen.holder, seen.remaining) {
        (Some(Holder::Foreign { kind, .. }), _) if kind != "hash" => {
            Some("the name holds a value that is no lock of this library or of Redisson")
        }
        (Some(Holder::Foreign { .. }), Remaining::NoExpiry) => {
            Some("the name holds a foreign record without an expiry, which nobody may ever release")
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::backend::api::{
        Backend, Claim, LockSnapshot, Ownership, PushHandler, RaiseToken, Release, ReleaseReply, Renew,
        ServerTime, Timeout,
    };
    use crate::base::background::Background;
    use crate::base::backoff::Backoff;
    use crate::base::key::Keys;
    use crate::base::outcome::HoldState;
    use crate::engine::acquisition::{Acquisition, Won};
    use crate::engine::{Driver, Settings};

    /// Hears everything and says nothing.
    struct Mute;

    impl Backend for Mute {
        fn acquire<'a>(&'a self, _: Acquire<'a>, _: Duration) -> Call<'a, Reply<AcquireReply>> {
            Box::pin(std::future::pending())
        }
        fn claim<'a>(&'a self, _: Claim<'a>, _: Timeout) -> Call<'a, Reply<Ownership>> {
            Box::pin(std::future::pending())
        }
        fn renew<'a>(&'a self, _: &'a [Renew], _: Timeout) -> Call<'a, Vec<Result<Ownership, BackendError>>> {
            Box::pin(std::future::pending())
        }
        fn release<'a>(&'a self, _: Release<'a>, _: Duration) -> Call<'a, Reply<ReleaseReply>> {
            Box::pin(std::future::pending())
        }
        fn raise_token<'a>(&'a self, _: RaiseToken<'a>, _: Duration) -> Call<'a, Reply<Ownership>> {
            Box::pin(std::future::pending())
        }
        fn inspect<'a>(&'a self, _: &'a Keys, _: Duration) -> Call<'a, LockSnapshot> {
            Box::pin(std::future::pending())
        }
        fn ready<'a>(&'a self, _: &'a Keys, _: Duration) -> Option<Call<'a, ()>> {
            None
        }

        fn subscribe<'a>(&'a self, _: &'a Keys, _: Duration) -> Option<Call<'a, ()>> {
            None
        }

        fn status(&self, _: &Keys) -> crate::backend::api::ShardStatus {
            crate::backend::api::ShardStatus {
                can_mix_hash_tags: true,
                ..crate::backend::api::ShardStatus::default()
            }
        }

        fn close(&self, _: Duration) -> futures_util::future::BoxFuture<'_, ()> {
            Box::pin(std::future::ready(()))
        }
        fn address(&self) -> &'static str {
            "nowhere"
        }
    }

    /// A check and the owner's own `take` are never both under way; if they were, and both found the
    /// hold, the later answer would change nothing.
    #[tokio::test]
    async fn the_second_answer_passes_no_live_hold() {
        let backoff = Backoff { first: Duration::ZERO, cap: Duration::ZERO, jitter: Duration::ZERO };
        let settings = Settings { command_timeout: Duration::from_secs(1), backoff, margin: Duration::ZERO };
        let driver = Driver::start(
            Arc::new(Mute),
            &PushHandler::default(),
            uuid::Uuid::nil(),
            settings,
            Background::on_current_runtime(),
        );
        let lease = Duration::from_secs(30);
        let keys = Keys::new("", "a").unwrap();
        let spec = Arc::new(Spec::new(keys, lease, "p1@host/".to_owned()));
        let mut acquisition = Acquisition::enter(&driver.context, &spec, true).unwrap();
        let call = driver.context.begin_take(acquisition.owner, true, false).unwrap();
        assert!(driver.context.begin_take(acquisition.owner, true, true).is_none(), "one at a time");
        let held = || {
            let body = AcquireReply::Held { token: 7, remaining: lease, unclaimed: false };
            Ok(Reply { at: ServerTime(1), grants: Vec::new(), more: false, body })
        };
        driver.context.took(&call, held());
        let Stage::Won { sent, token, remaining, .. } = acquisition.stage() else { panic!("not won") };
        let Ok(Won::Held(record)) = acquisition.hold(sent, token, remaining) else { panic!("not held") };
        driver.context.took(&call, held());
        assert_eq!(driver.context.stand(&record), HoldState::Safe);
        let idle = tokio::time::timeout(Duration::from_millis(100), driver.context.janitor.idle());
        assert!(idle.await.is_ok(), "a pass of a live hold is under way");
    }

    #[test]
    fn nobody_waits_for_what_no_client_of_a_lock_ends() {
        let foreign = |kind: &str| {
            let (shown, print) = (String::new(), String::new());
            Some(Holder::Foreign { kind: kind.to_owned(), shown, print })
        };
        let soon = Remaining::For(Duration::from_secs(1));
        for (holder, remaining, is) in [
            (foreign("string"), soon, true),
            (foreign("hash"), soon, false),
            (foreign("hash"), Remaining::NoExpiry, true),
            (None, Remaining::NoExpiry, false),
        ] {
            let seen = Contention { remaining, holder };
            assert_eq!(hopeless(&seen).is_some(), is, "{seen:?}");
        }
    }
}
