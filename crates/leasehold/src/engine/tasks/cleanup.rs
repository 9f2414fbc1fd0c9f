//! The cleanup task, which sends withdrawals, and the releases that no caller waits for.
//!
//! A release is retried for as long as the client exists, because the client cannot tell when expiry has made it
//! unnecessary. A renewal whose reply was lost may have extended the lease, and the server keeps a queue entry for as
//! long as its client has other waiters.
//!
//! If the waiters of a name leave in a crowd, their jobs are sent in groups. The releases of
//! holds and grants never wait for them.

use std::collections::VecDeque;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::release_attempt::{ActiveJob, Next, attempt, attempt_group, report_failure};
use crate::base::{Moment, panic};
use crate::engine::context::Context;
use crate::engine::events::withdrawal;
use crate::engine::state::{Demand, Groups, ReleaseJob};

/// The most releases in flight. A low limit would make releasing many locks on a distant server slow.
const MAX_IN_FLIGHT: usize = 1_024;

/// The releases of holds and grants may exceed that limit, because all other jobs may be waiting for a full window.
const MAX_WITH_HOLDS: usize = 2 * MAX_IN_FLIGHT;

/// The most releases that wait to be sent, which bounds memory during a long outage. Newer ones are dropped and left to
/// expire: an older owner is more likely to have acquired or queued before the outage, and so to need its release.
/// The limit applies separately to the groups of each name.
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
    let mut groups_in_flight = FuturesUnordered::new();
    let mut groups_backing_off = FuturesUnordered::new();
    let mut stopping = false;
    loop {
        while let Some(active) = unsent.next_single(in_flight.len()) {
            in_flight.push(panic::contain_async("cleanup", attempt(active, stop)));
        }
        while let Some((keys, group)) = unsent.groups.take_due(context.now()) {
            groups_in_flight.push(async move {
                let results =
                    panic::contain_async("cleanup", attempt_group(context, &keys, group, stop)).await;
                (keys, results.unwrap_or_default())
            });
        }
        let group_due = unsent.groups.next_due();
        tokio::select! {
            biased;
            Some(result) = in_flight.next() => match result {
                Some(Next::Retry(active)) => unsent.failing.push_back(active),
                Some(Next::GiveUp) => unsent.give_up(),
                // `None` means that the attempt has panicked. The panic was logged, and the job is not retried.
                Some(Next::Done) | None => {}
            },
            Some((keys, results)) = groups_in_flight.next() => {
                unsent.groups.finish(&keys, context.backend.status(&keys).round_trip);
                let mut retries = Vec::new();
                for next in results {
                    match next {
                        Next::Retry(active) => retries.push(active),
                        Next::GiveUp => unsent.give_up(),
                        Next::Done => {}
                    }
                }
                if !retries.is_empty() {
                    groups_backing_off.push(async move {
                        retries[0].back_off(stop).await;
                        (keys, retries)
                    });
                }
            }
            Some((keys, retries)) = groups_backing_off.next() => {
                for active in retries {
                    unsent.groups.push(&keys, active);
                }
            }
            Some(job) = jobs.recv() => unsent.push(context, ActiveJob::new(context, job)),
            () = context.clock.sleep_until(group_due), if group_due != Moment::NEVER => {}
            () = stop.cancelled(), if !stopping => {
                // The releases of abandoned owners are not queued yet, and must be before the channel closes.
                withdrawal::release_all(context);
                // Jobs that are already queued are still received. Later ones are left to expire.
                jobs.close();
                stopping = true;
            }
            // The channel is closed and empty, and no job is in flight. `unsent` is then empty too, or a job would have
            // started or be due.
            else => return,
        }
    }
}

/// The jobs that are not in flight.
#[derive(Default)]
struct Unsent<'a> {
    /// The releases of holds and grants that have not been tried.
    holds: VecDeque<ActiveJob<'a>>,
    /// The other single jobs that have not been tried.
    backlog: VecDeque<ActiveJob<'a>>,
    /// The single jobs that wait for a retry or for their server.
    failing: VecDeque<ActiveJob<'a>>,
    groups: Groups<ActiveJob<'a>>,
    /// Decides which names have so many waiters leaving that their jobs are sent in groups.
    demand: Demand,
}

impl<'a> Unsent<'a> {
    /// Adds a new job, or drops it if too many are waiting.
    fn push(&mut self, context: &Context, active: ActiveJob<'a>) {
        let keys = active.job.keys.clone();
        let now = context.now();
        let is_grouped = active.job.may_be_grouped
            && context.backend.group_ops(&keys).is_some()
            && self.demand.note_request(&keys, now).has_crowd(now);
        let waiting = if is_grouped {
            self.groups.unsent(&keys)
        } else {
            self.holds.len() + self.backlog.len() + self.failing.len()
        };
        if waiting >= MAX_BACKLOG {
            report_failure(
                context,
                &active.job,
                &format_args!("{MAX_BACKLOG} releases are waiting to be sent"),
            );
        } else if is_grouped {
            self.groups.push(&keys, active);
        } else if active.job.may_be_grouped {
            self.backlog.push_back(active);
        } else {
            self.holds.push_back(active);
        }
    }

    /// Returns the next single job that may start while `in_flight` others are. New jobs start before retries. Once half
    /// of the capacity is in use, a job whose server is unreachable waits with the retries.
    fn next_single(&mut self, in_flight: usize) -> Option<ActiveJob<'a>> {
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
        self.groups.retain(|active| active.failures == 0 && !active.is_unreachable());
    }
}
