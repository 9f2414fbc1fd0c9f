//! Checks that a call reports `Busy` only if another owner blocked it at about the time of its limit.
//!
//! The check reads the servers, because the clients' history lacks unclaimed grants and the leases of crashed holders.
//! The other owner may belong to the same client. On a quorum, its hold on one server is enough.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::ops::Range;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use super::ms;
use super::share::Share;
use super::world::{Sample, Samples, World};
use crate::base::OwnerId;
use crate::engine::Driver;
use crate::{AnyClient, Busy, Error, Holder};

/// How long before the limit the lock may last have been taken. The client allows 100 ms, on a clock that may be slow.
const TOLERANCE: Duration = ms(112);

/// Follows one call that may report `Busy`.
pub(super) struct BusyCheck {
    world: World,
    driver: Arc<Driver>,
    locks: BTreeMap<String, Samples>,
    share: Share,
    started: Duration,
    limit: Duration,
    /// The owners that the call has created, which do not count as blocking it.
    own: Vec<Range<OwnerId>>,
}

impl BusyCheck {
    /// Prepares for a call that starts now, and requests `share` of each of `locks`.
    pub(super) fn new(
        world: &World,
        client: &AnyClient,
        locks: &[&str],
        share: Share,
        limit: Duration,
    ) -> Self {
        let handles: Vec<_> = locks.iter().map(|name| client.lock(name).unwrap()).collect();
        let mut samples = BTreeMap::new();
        for handle in &handles {
            samples.insert(
                handle.name().to_owned(),
                world.network().occupancy.watch(&handle.spec.keys, world.now()),
            );
        }
        Self {
            world: world.clone(),
            driver: handles[0].driver.clone(),
            locks: samples,
            share,
            started: world.now(),
            limit,
            own: Vec::new(),
        }
    }

    /// Runs the call, and panics if it fails with a false `Busy`.
    pub(super) async fn run<T>(mut self, call: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        let result = self.follow(call).await;
        if let Some(busy) = result.as_ref().err().and_then(Error::busy) {
            self.verify(busy);
        }
        result
    }

    /// Runs the call, and notes its owners. No other task runs during a poll, so they are the ones created meanwhile.
    async fn follow<F: Future>(&mut self, call: F) -> F::Output {
        let mut call = pin!(call);
        poll_fn(|task| {
            let before = self.driver.context.new_owner();
            let poll = call.as_mut().poll(task);
            self.own.push(before..self.driver.context.new_owner());
            poll
        })
        .await
    }

    /// Panics unless a server was in a state that `busy` describes, at about the time of the limit or later.
    fn verify(&self, busy: &Busy) {
        let waited = if busy.is_queue_full() { Duration::ZERO } else { self.limit };
        // A client with a fast clock reaches its limit up to a tenth earlier.
        let mut since = self.started.saturating_add(waited / 10 * 9).saturating_sub(TOLERANCE);
        // Only a call in a crowd relies on a reply from before its start, and it then names no holder.
        if busy.holder().is_some() {
            since = since.max(self.started);
        }
        let samples =
            self.locks.get(busy.lock()).unwrap_or_else(|| panic!("{busy:?} names another lock")).lock();
        let recent = || samples.iter().rev().take_while(|sample| sample.at >= since);
        let case = || {
            let Self { started, limit, .. } = self;
            format!(
                "a call from {started:?} to {:?} with a limit of {limit:?} got {busy:?}",
                self.world.now()
            )
        };
        assert!(
            recent().any(|sample| self.is_blocked(sample)),
            "{}, but no other owner has blocked it since {since:?}",
            case()
        );
        if let Some(Holder::Client(holder) | Holder::Resting(holder)) = busy.holder() {
            let named: OwnerId = holder.owner().parse().unwrap();
            let has_held = recent().any(|sample| sample.holds().iter().any(|(owner, _)| *owner == named));
            assert!(has_held, "{}, but that holder had left by {since:?}", case());
            assert!(!self.is_own(named), "{}, which names the call itself", case());
        }
    }

    fn is_blocked(&self, sample: &Sample) -> bool {
        let others = sample.holds().iter().filter(|(owner, _)| !self.is_own(*owner));
        let used: u64 = others.map(|(_, share)| share).sum();
        let Share(share, capacity) = self.share;
        // A share that fits is not available while an earlier waiter needs more.
        let is_reserved = sample.first_waiter.is_some_and(|waiter| !self.is_own(waiter));
        used + share > capacity || (used > 0 && is_reserved)
    }

    fn is_own(&self, owner: OwnerId) -> bool {
        let is_in = |range: &Range<OwnerId>| {
            owner.client == range.start.client && (range.start.count..range.end.count).contains(&owner.count)
        };
        self.own.iter().any(is_in)
    }
}
