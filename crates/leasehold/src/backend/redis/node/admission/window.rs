//! The window: how many acquisition requests of one connection may be unanswered.
//!
//! The limit follows the delay of the replies, as in Envoy's adaptive concurrency filter. It grows while requests wait
//! for it and replies are prompt. If replies stay late, it falls to the number that the server answers within the target
//! delay.
//!
//! A server answers the commands of a connection in order, so the reply to any command shows that all earlier requests
//! have been answered. The count is therefore right even for requests whose futures were dropped or are not polled.

use std::time::Duration;

use crate::base::Moment;

/// Without a floor, clients that do not back off would take all of the server's time.
pub(super) const MIN_LIMIT: u64 = 16;

/// A new client knows nothing about its server yet, and must not slow down a thousand tasks on a distant one.
const INITIAL_LIMIT: u64 = 4_096;

const MAX_LIMIT: u64 = 16_384;

/// The time that a request may spend in a nearby server's queue. A distant server gets half a round trip more.
const QUEUEING_TIME: Duration = Duration::from_millis(20);

/// If replies are late for this long even at the floor, the client assumes that the network has become slower.
const REMEASURE_AFTER: Duration = Duration::from_millis(500);

/// The longest round trip that is assumed in that way. The real cause may be the requests of other clients, and without
/// a bound, those clients would keep raising each other's estimates.
const MAX_ASSUMED_ROUND_TRIP: Duration = Duration::from_millis(100);

/// A request and its reply pass through about this many tasks, each of which can be as late as a timer.
const TASKS_PER_REQUEST: u32 = 4;

/// The timers of an idle runtime can be this late.
const TIMER_RESOLUTION: Duration = Duration::from_millis(2);

/// The number of requests that the window had counted when a command was sent.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Mark(u64);

/// The reply to a command.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sample {
    pub(crate) mark: Mark,
    pub(crate) sent: Moment,
    pub(crate) received: Moment,
    /// The measured round trip to the server.
    pub(crate) round_trip: Duration,
}

pub(super) struct Window {
    limit: u64,
    sent: u64,
    answered: u64,
    /// The current series of late replies. A prompt reply ends it, and a reduction of the limit starts a new one.
    late: Option<LateReplies>,
    are_replies_late: bool,
    /// Replaces the measured round trip if it is longer. Any faster reply lowers it.
    assumed_round_trip: Duration,
    /// The part of a reply's delay that the client's own runtime may have caused.
    runtime_delay: Duration,
}

#[derive(Clone, Copy)]
struct LateReplies {
    since: Moment,
    /// The value of `Window::answered` at that time.
    answered: u64,
    shortest_delay: Duration,
}

impl Default for Window {
    fn default() -> Self {
        Self {
            limit: INITIAL_LIMIT,
            sent: 0,
            answered: 0,
            late: None,
            are_replies_late: false,
            assumed_round_trip: Duration::ZERO,
            runtime_delay: Duration::ZERO,
        }
    }
}

impl Window {
    pub(super) fn answered(&self) -> u64 {
        self.answered
    }

    pub(super) fn unanswered(&self) -> u64 {
        self.sent - self.answered
    }

    /// Returns how many more requests may be sent.
    pub(super) fn room(&self) -> u64 {
        self.limit.saturating_sub(self.unanswered())
    }

    pub(super) fn count_request(&mut self) {
        self.sent += 1;
    }

    pub(super) fn mark(&self) -> Mark {
        Mark(self.sent)
    }

    /// Returns the delay above which a reply is late.
    pub(super) fn target(&self, round_trip: Duration) -> Duration {
        let round_trip = round_trip.max(self.assumed_round_trip);
        round_trip + round_trip / 2 + QUEUEING_TIME
    }

    /// Returns `true` if replies have stayed late for longer than a short pause explains.
    pub(super) fn are_replies_late(&self) -> bool {
        self.are_replies_late
    }

    /// Records how late a timer of the connection's runtime has fired. Returns by how much that can delay a reply.
    pub(super) fn note_timer(&mut self, lateness: Duration) -> Duration {
        self.runtime_delay = lateness.saturating_sub(TIMER_RESOLUTION) * TASKS_PER_REQUEST;
        self.runtime_delay
    }

    /// Records a reply. `is_used` means that requests are waiting for room.
    pub(super) fn note_reply(&mut self, sample: Sample, is_used: bool) {
        // A later reply has been read first, so this one's task was slow, and its delay says nothing about the server.
        if sample.mark.0 <= self.answered {
            return;
        }
        let answered = sample.mark.0 - self.answered;
        self.answered = sample.mark.0;
        let delay = sample.received.since(sample.sent);
        self.assumed_round_trip = self.assumed_round_trip.min(delay);
        let delay = delay.saturating_sub(self.runtime_delay);
        let target = self.target(sample.round_trip);
        if delay > target {
            return self.note_late_reply(delay, target, sample.received, is_used);
        }
        self.late = None;
        self.are_replies_late = false;
        // This doubles the limit in each round trip, and so at most doubles the time in the server's queue.
        let is_prompt = delay <= (sample.round_trip.max(self.assumed_round_trip) + target) / 2;
        if is_prompt && is_used {
            self.grow(answered);
        }
    }

    fn note_late_reply(&mut self, delay: Duration, target: Duration, now: Moment, is_used: bool) {
        let from_now = LateReplies { since: now, answered: self.answered, shortest_delay: delay };
        let late = self.late.get_or_insert(from_now);
        late.shortest_delay = late.shortest_delay.min(delay);
        let late = *late;
        let elapsed = now.since(late.since);
        // After a short pause of the server or the client, a prompt reply follows within the target.
        if elapsed < target {
            return;
        }
        self.are_replies_late = true;
        let is_at_floor = self.limit == MIN_LIMIT && self.unanswered() < MIN_LIMIT;
        if is_at_floor && is_used {
            // So few requests cannot cause the delay, so the server is probably farther away than was measured.
            if elapsed < REMEASURE_AFTER {
                return;
            }
            self.assumed_round_trip = late.shortest_delay.min(MAX_ASSUMED_ROUND_TRIP);
        } else if is_used || self.unanswered() >= MIN_LIMIT {
            // The new limit is the number of requests that the server has answered per target delay.
            let within_target =
                u128::from(self.answered - late.answered) * target.as_micros() / elapsed.as_micros();
            self.limit = u64::try_from(within_target).unwrap_or(MAX_LIMIT).clamp(MIN_LIMIT, self.limit);
        }
        self.late = Some(from_now);
    }

    /// Records that the server has stopped replying. When it resumes, all clients have requests waiting.
    pub(super) fn note_stall(&mut self) {
        self.limit = MIN_LIMIT;
    }

    pub(super) fn grow(&mut self, by: u64) {
        self.limit = (self.limit + by).min(MAX_LIMIT);
    }
}

#[cfg(test)]
mod tests;
