//! The task that keeps one timer per waited lock, and sends a `take` when it is due.

use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio_util::sync::CancellationToken;

use super::context::Context;
use super::take::AcquireCall;
use crate::base::clock;
use crate::base::key::Keys;
use crate::base::owner::OwnerId;

/// Checks under way at once: enough for a hundred thousand waited locks at a server that is 200 ms away.
const CHECKS: usize = 1_024;

/// When a lock whose waiters are all busy is looked at again: their own outcomes come sooner.
const BACKSTOP: Duration = Duration::from_secs(1);

/// After a reconnect each waited lock is checked, at most 500 a second.
const PACE: Duration = Duration::from_millis(2);

pub(crate) async fn waits(context: &Context, stop: &CancellationToken) {
    let mut flights = FuturesUnordered::new();
    let mut refills = context.table().waited.refilling();
    loop {
        let wake = context.table().waited.next_due();
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            Some((call, answer)) = flights.next(), if !flights.is_empty() => context.took(&call, answer),
            () = context.checks.notified() => refills = context.table().waited.refilling(),
            () = clock::sleep_until(wake), if flights.len() < CHECKS => {}
        }
        while flights.len() < CHECKS
            && let Some(call) = context.next_take(&mut refills)
        {
            flights.push(async move {
                let answer = context.send_take(&call).await;
                (call, answer)
            });
        }
    }
}

impl Context {
    /// The next `take` that is due on behalf of a waiter.
    fn next_take(&self, refills: &mut Vec<Keys>) -> Option<AcquireCall> {
        let now = clock::now();
        loop {
            let mut table = self.table();
            let owner = match table.due_check(now, now + BACKSTOP) {
                Some(owner) => owner,
                None => loop {
                    let keys = refills.last()?;
                    match table.next_refill(keys) {
                        Some(owner) => break owner,
                        None => drop(refills.pop()),
                    }
                },
            };
            drop(table);
            let call = self.begin_take(OwnerId { client: self.client, count: owner }, true, true);
            if call.is_some() {
                return call;
            }
        }
    }

    /// The lock can be had in so long: its waiters here, if there are any, look then and not later.
    pub(crate) fn check_in_time(&self, keys: &Keys, remaining: Duration) {
        let mut table = self.table();
        let due = clock::now() + self.check_in(remaining, self.pace(&table, keys));
        if table.waited.arm_by(keys, due) {
            self.checks.notify_one();
        }
    }

    /// Checks the waited locks that `which` names, one after the other.
    pub(super) fn check_now(&self, which: impl Fn(&Keys) -> bool) {
        let now = clock::now();
        let mut table = self.table();
        let locks = table.waited.keys();
        let mut sooner = false;
        for (n, keys) in (0..).zip(locks.iter().filter(|keys| which(keys))) {
            table.waited.note_missed(keys, now);
            sooner |= table.waited.arm_by(keys, now + PACE * n + self.chance.below(PACE));
        }
        if sooner {
            self.checks.notify_one();
        }
    }
}
