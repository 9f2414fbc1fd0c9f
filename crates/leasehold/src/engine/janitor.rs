//! The janitor: one task per client does the passes that nobody waits for.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::sync::{Mutex, Notify, mpsc};
use tokio_util::sync::CancellationToken;
use tracing::debug;

use super::context::{Context, contained};
use super::release::{Job, found_lost, outcome, pass};
use crate::base::clock;
use crate::base::outcome::Outcome;

/// Passes under way at once. With few of them a server that is far away would hear of a crowd's end one by one.
const PASSES: usize = 1_024;

/// Passes that wait for their turn. What comes beyond that is left to the server: an outage of hours must not fill the
/// memory of a client that goes on trying. The oldest have the most to undo: they are from before it.
const BACKLOG: usize = 100_000;

/// Counts the passes that are still to be done: the janitor's, and those that somebody waits for.
#[derive(Default)]
pub(crate) struct Janitor {
    open: AtomicUsize,
    idle: Notify,
    /// Somebody has waited for that: the client closes. Set before `open` is read, and read behind its change.
    awaited: AtomicBool,
}

impl Janitor {
    pub(crate) fn expect(&self, jobs: usize) {
        self.open.fetch_add(jobs, Ordering::AcqRel);
    }

    #[inline]
    pub(crate) fn done(&self) {
        // None is left to count down where they were abandoned.
        let before = self.open.fetch_update(Ordering::SeqCst, Ordering::SeqCst, |open| open.checked_sub(1));
        if before == Ok(1) && self.awaited.load(Ordering::SeqCst) {
            self.idle.notify_waiters();
        }
    }

    /// Nobody will do what is left.
    pub(crate) fn abandon(&self) {
        self.open.store(0, Ordering::Release);
        self.idle.notify_waiters();
    }

    /// Returns when nothing is left to do.
    pub(crate) async fn idle(&self) {
        self.awaited.store(true, Ordering::SeqCst);
        loop {
            let mut idle = std::pin::pin!(self.idle.notified());
            idle.as_mut().enable();
            if self.open.load(Ordering::SeqCst) == 0 {
                return;
            }
            idle.await;
        }
    }
}

/// Does the passes that nobody waits for, many at a time, until the client is gone and all are done.
pub(crate) async fn janitor(
    context: &Context,
    inbox: &Mutex<mpsc::UnboundedReceiver<Job>>,
    stop: &CancellationToken,
) {
    let mut inbox = inbox.lock().await;
    let mut waiting = VecDeque::new();
    let mut flights = FuturesUnordered::new();
    let mut open = true;
    loop {
        while flights.len() < PASSES
            && let Some(job) = waiting.pop_front()
        {
            // A panic of one must not take the others with it.
            flights.push(contained("janitor", perform(context, job, stop)));
        }
        tokio::select! {
            biased;
            Some(ended) = flights.next(), if !flights.is_empty() => {
                if ended == Some(false) {
                    // Nobody answers and nobody may wait: the lease ends the rest.
                    waiting.drain(..).for_each(|job: Job| drop(Done(context, job.owner.count)));
                }
            }
            Some(job) = inbox.recv(), if open => {
                if waiting.len() < BACKLOG {
                    waiting.push_back(job);
                } else {
                    drop(Done(context, job.owner.count));
                }
            }
            () = stop.cancelled(), if open => {
                // What was dropped before the end is still passed; later drops leave it to the lease.
                inbox.close();
                while let Ok(job) = inbox.try_recv() {
                    waiting.push_back(job);
                }
                open = false;
            }
            else => return,
        }
    }
}

/// One job, tried until it is answered or pointless. False: the client ends, and it was not answered.
async fn perform(context: &Context, mut job: Job, stop: &CancellationToken) -> bool {
    let _done = Done(context, job.owner.count);
    if clock::now() < job.after && stop.run_until_cancelled(clock::sleep_until(job.after)).await.is_none() {
        return true;
    }
    for attempt in 0.. {
        let reply = pass(context, &job.keys, job.owner, job.tombstone || attempt > 0, job.min_hold).await;
        // A connection that turned out to be dead gets one more try before waiting callers go ahead.
        if attempt > 0 {
            job.pending = None;
        }
        match reply {
            Ok(passed) => {
                if let (0, Some((class, deadline))) = (attempt, &job.whole)
                    && clock::now() < *deadline
                    && let Outcome::Lost(reason) = outcome(&passed, false)
                {
                    found_lost(class, &job.keys, job.owner, reason);
                }
                return true;
            }
            Err(fault) => {
                debug!(lock = job.keys.name(), owner = %job.owner, %fault, attempt, "a background pass failed");
                let delay = context.settings.backoff.delay(attempt, &context.chance);
                if fault.is_temporary() && stop.is_cancelled() && attempt > 0 {
                    return false;
                }
                if !fault.is_temporary() {
                    return true;
                }
                // Once more at once, when the client ends.
                let _ = tokio::time::timeout(delay, stop.cancelled()).await;
            }
        }
    }
    true
}

/// Counts a job as done and its owner as gone, however the job ends.
struct Done<'a>(&'a Context, u64);

impl Drop for Done<'_> {
    fn drop(&mut self) {
        self.0.table().end_pass(self.1);
        self.0.janitor.done();
    }
}
