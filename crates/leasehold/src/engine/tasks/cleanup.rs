//! The cleanup task, which sends withdrawals, and the releases that no caller waits for.
//!
//! A release is retried for as long as the client exists, because the client cannot tell when expiry has made it
//! unnecessary. A renewal whose reply was lost may have extended the lease, and the server keeps a queue entry for as
//! long as its client has other waiters.

use std::collections::VecDeque;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::release_attempt::{ActiveJob, Next, attempt, report_failure};
use crate::base::{Moment, panic};
use crate::engine::context::Context;
use crate::engine::events::waitlist;
use crate::engine::state::{Lifecycle, ReleaseJob};

/// The most releases in flight. A low limit would make releasing many locks on a distant server slow.
const MAX_IN_FLIGHT: usize = 1_024;

/// The releases of holds and grants may exceed that limit, because all other jobs may be waiting for a full window.
const MAX_WITH_HOLDS: usize = 2 * MAX_IN_FLIGHT;

/// The most releases that wait to be sent, which bounds memory during a long outage. Newer ones are dropped and left to
/// expire: an older owner is more likely to have acquired or queued before the outage, and so to need its release.
const MAX_BACKLOG: usize = 100_000;

/// Releases for failing servers start only while fewer than this are in flight. The remaining capacity keeps a failed
/// shard from delaying the others.
const MAX_WITH_FAILING: usize = MAX_IN_FLIGHT / 2;

/// Runs until `stop` is cancelled and the jobs queued before that have finished.
pub(crate) async fn run(
    context: &Context,
    jobs: &mut mpsc::UnboundedReceiver<ReleaseJob>,
    stop: &CancellationToken,
) {
    let mut unsent = Unsent::default();
    let mut in_flight = FuturesUnordered::new();
    let mut stopping = false;
    loop {
        while let Some(active) = unsent.next_job(in_flight.len()) {
            in_flight.push(panic::contain_async("cleanup", attempt(active, stop)));
        }
        let next_delayed = unsent.next_delayed();
        tokio::select! {
            biased;
            Some(result) = in_flight.next() => match result {
                Some(Next::Retry(active)) => unsent.failing.push_back(active),
                Some(Next::GiveUp) => unsent.give_up(),
                // `None` means that the attempt has panicked. The panic was logged, and the job is not retried.
                Some(Next::Done) | None => {}
            },
            () = context.clock.sleep_until(next_delayed), if next_delayed != Moment::NEVER => unsent.end_delay(),
            () = context.delays_ended.cancelled(), if next_delayed != Moment::NEVER => unsent.end_delay(),
            Some(job) = jobs.recv() => unsent.push(context, ActiveJob::new(context, job)),
            () = stop.cancelled(), if !stopping => {
                // Delegates outlive their calls, and their releases must be queued before the channel closes.
                let delegates = context.table().waitlist.refused_by(Lifecycle::Closed);
                for owner in delegates {
                    waitlist::transition(context, |waitlist| waitlist.cancel(context.owner_id(owner)));
                }
                // Jobs that are already queued are still received. Later ones are left to expire.
                jobs.close();
                stopping = true;
            }
            // The channel is closed and empty, and no job is in flight or delayed. `unsent` is then empty too, or a job would have
            // started.
            else => return,
        }
    }
}

/// The jobs that are not in flight.
#[derive(Default)]
struct Unsent<'a> {
    /// The releases of holds and grants that have not been tried.
    holds: VecDeque<ActiveJob<'a>>,
    /// The other jobs that have not been tried.
    backlog: VecDeque<ActiveJob<'a>>,
    /// The jobs that wait for a retry or for their server.
    failing: VecDeque<ActiveJob<'a>>,
    /// The releases that must not be sent yet. They are in the order in which they are due.
    delayed: VecDeque<ActiveJob<'a>>,
}

impl<'a> Unsent<'a> {
    /// Adds a new job, or drops it if too many are waiting.
    fn push(&mut self, context: &Context, active: ActiveJob<'a>) {
        if self.holds.len() + self.backlog.len() + self.failing.len() + self.delayed.len() >= MAX_BACKLOG {
            report_failure(
                context,
                &active.job,
                &format_args!("{MAX_BACKLOG} releases are waiting to be sent"),
            );
        } else if active.job.not_before.is_some() {
            let index = self.delayed.partition_point(|other| other.job.not_before <= active.job.not_before);
            self.delayed.insert(index, active);
        } else if active.job.waits_for_room() {
            self.backlog.push_back(active);
        } else {
            self.holds.push_back(active);
        }
    }

    fn next_delayed(&self) -> Moment {
        self.delayed.front().and_then(|active| active.job.not_before).unwrap_or(Moment::NEVER)
    }

    fn end_delay(&mut self) {
        self.holds.extend(self.delayed.pop_front());
    }

    /// Returns the next job that may start while `in_flight` others are. New jobs start before retries. Once half
    /// of the capacity is in use, a job whose server is unreachable waits with the retries.
    fn next_job(&mut self, in_flight: usize) -> Option<ActiveJob<'a>> {
        if in_flight < MAX_WITH_FAILING {
            return self
                .holds
                .pop_front()
                .or_else(|| self.backlog.pop_front())
                .or_else(|| self.failing.pop_front());
        }
        loop {
            let active = match self.holds.front() {
                Some(_) if in_flight < MAX_WITH_HOLDS => self.holds.pop_front(),
                _ if in_flight < MAX_IN_FLIGHT => self.backlog.pop_front(),
                _ => None,
            }?;
            if !active.is_unreachable() {
                return Some(active);
            }
            self.failing.push_back(active);
        }
    }

    /// Drops all waiting retries, and the new jobs for unreachable servers. The client is stopping and a release has
    /// failed repeatedly, so each further attempt could take a command timeout. A job that is dropped counts as finished,
    /// and no longer delays the closing.
    fn give_up(&mut self) {
        self.failing.clear();
        self.holds.retain(|active| !active.is_unreachable());
        self.backlog.retain(|active| !active.is_unreachable());
    }
}
