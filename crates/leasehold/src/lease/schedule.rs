//! The timetable of one hold.

use std::time::Duration;

use super::Kind;
use crate::base::clock::{Moment, micros};

/// The shortest pause between two tries.
const RETRY_MIN: Duration = Duration::from_millis(10);

/// So many times in a row a hold is asked about out of its turn, for nothing: a server whose alarms are false costs no
/// more.
const DOUBTS: u8 = 3;

/// What to do about a hold now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    /// Nothing before this moment; if it is over, an answer is late.
    Wait(Moment),
    /// Ask the server: lengthen a renewed hold, look at a fixed one.
    Ask,
    /// The deadline has passed.
    Over,
}

/// Invariants: `next <= deadline` while no request is under way; the deadline only moves later, and
/// never once it has passed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Schedule {
    kind: Kind,
    /// In microseconds: there may be 100,000 of these.
    lease: u64,
    deadline: Moment,
    /// When the server is to be asked next. While a request is under way: after its answer, if that comes in time.
    next: Moment,
    asking: bool,
    failures: u32,
    /// Something may have happened to the hold since the last request went out.
    doubted: bool,
    /// How many requests in a row had that behind them.
    doubts: u8,
}

impl Schedule {
    /// `first`: when the server is to be asked for the first time.
    pub(crate) fn new(kind: Kind, lease: Duration, first: Moment, deadline: Moment) -> Self {
        Self {
            kind,
            lease: micros(lease),
            deadline,
            next: first.min(deadline),
            asking: false,
            failures: 0,
            doubted: false,
            doubts: 0,
        }
    }

    pub(crate) fn step(&self, now: Moment) -> Step {
        if now >= self.deadline {
            Step::Over
        } else if !self.asking && now >= self.next {
            Step::Ask
        } else {
            Step::Wait(self.wake())
        }
    }

    /// Whether the server may be asked now with others, since it is to be asked by `horizon`. Not after a failure, or there
    /// would be no pause; nor in doubt, when all holds are asked about one batch after the other.
    pub(crate) fn may_be_early(&self, horizon: Moment) -> bool {
        self.failures == 0 && !self.doubted && self.step(horizon) == Step::Ask
    }

    /// When [`step`](Self::step) has something new to say at the earliest.
    pub(crate) fn wake(&self) -> Moment {
        self.deadline.min(self.next)
    }

    /// It woke, and there was nothing to do. If an answer is late, only the end is left to wake for.
    pub(crate) fn unanswered(&mut self) {
        if self.asking {
            self.next = Moment::NEVER;
        }
    }

    /// The request goes out now: what to ask the server for. A fixed hold asks for what it has by
    /// its own reckoning, which is less than the server's: that lengthens nothing, and gives a key
    /// back its expiry if somebody took it away.
    pub(crate) fn ask(&mut self, now: Moment) -> Duration {
        self.asking = true;
        // Where nearly every answer leaves it: whoever keeps a timetable has nothing to change then.
        self.next = now + self.lease() / 3;
        self.doubts = if self.doubted { self.doubts.saturating_add(1) } else { 0 };
        self.doubted = false;
        match self.kind {
            Kind::Renewed => self.lease(),
            Kind::Fixed => self.deadline.since(now).max(Duration::from_millis(1)),
        }
    }

    /// The server said "yours" to a request first sent at `sent`, good until `deadline`.
    pub(crate) fn answered(&mut self, sent: Moment, deadline: Moment) {
        self.asking = false;
        self.failures = 0;
        // An older answer may come later; it must not take back what a newer one gave.
        self.deadline = self.deadline.max(deadline);
        self.plan(sent + self.lease() / 3);
        if self.doubted {
            // The answer may be older than what happened.
            self.doubt(sent);
        }
    }

    /// The next request goes out then at the latest.
    pub(crate) fn ask_by(&mut self, at: Moment) {
        self.next = self.next.min(at);
    }

    /// Something may have happened to the hold: the server is asked at `at`, and not in its turn.
    pub(crate) fn doubt(&mut self, at: Moment) {
        self.doubted = true;
        if !self.asking && self.doubts < DOUBTS {
            self.ask_by(at);
        }
    }

    /// A request ended without an answer: again soon, within what remains.
    pub(crate) fn failed(&mut self, now: Moment, delay: Duration) {
        self.asking = false;
        self.failures += 1;
        // A quarter of what remains at the most, but no faster than a server that refuses can bear.
        self.plan(now + delay.min(self.deadline.since(now) / 4).max(RETRY_MIN));
    }

    /// Nothing is under way any more, and nothing was learnt.
    pub(crate) fn forget_asking(&mut self, now: Moment) {
        if std::mem::take(&mut self.asking) {
            self.plan(now);
        }
    }

    /// The end was moved on purpose.
    pub(crate) fn extended(&mut self, sent: Moment, lease: Duration, deadline: Moment) {
        if self.kind == Kind::Fixed {
            // A shorter one moved nothing, and must not make the looks frequent.
            self.lease = self.lease.max(micros(lease));
        }
        self.deadline = self.deadline.max(deadline);
        if !self.asking {
            // Never later than before: it may have been moved by less than a renewal would.
            self.ask_by(sent + self.lease() / 3);
        }
    }

    fn plan(&mut self, at: Moment) {
        self.next = at.min(self.deadline);
    }

    /// Whether the latest request is still waiting for its outcome.
    pub(crate) fn has_request_in_flight(&self) -> bool {
        self.asking
    }

    pub(crate) fn failures(&self) -> u32 {
        self.failures
    }

    pub(crate) fn kind(&self) -> Kind {
        self.kind
    }

    pub(crate) fn lease(&self) -> Duration {
        Duration::from_micros(self.lease)
    }

    pub(crate) fn deadline(&self) -> Moment {
        self.deadline
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Moment {
        Moment::from_micros(ms * 1_000)
    }

    fn renewed() -> Schedule {
        Schedule::new(Kind::Renewed, Duration::from_secs(3), at(1_000), at(2_600))
    }

    #[test]
    fn asks_every_third_and_moves_the_deadline() {
        let mut hold = renewed();
        assert_eq!(hold.step(at(999)), Step::Wait(at(1_000)));
        assert!(hold.may_be_early(at(1_000)) && !hold.may_be_early(at(999)));
        assert_eq!(hold.step(at(1_000)), Step::Ask);
        assert_eq!(hold.ask(at(1_000)), Duration::from_secs(3));
        assert_eq!(hold.step(at(1_001)), Step::Wait(at(2_000)), "one request at a time");
        assert_eq!(hold.step(at(2_000)), Step::Wait(at(2_000)));
        hold.unanswered();
        assert_eq!(hold.step(at(2_000)), Step::Wait(at(2_600)));
        hold.answered(at(1_000), at(3_600));
        assert_eq!(hold.step(at(2_000)), Step::Ask, "a third after the request was sent");
        assert_eq!(hold.step(at(3_600)), Step::Over);
    }

    #[test]
    fn failures_are_retried_within_what_remains() {
        let mut hold = renewed();
        hold.ask(at(1_000));
        hold.failed(at(1_600), Duration::from_secs(60));
        assert_eq!(hold.step(at(1_849)), Step::Wait(at(1_850)), "a quarter of what remains at the most");
        assert_eq!(hold.step(at(1_850)), Step::Ask);
        assert!(!hold.may_be_early(at(1_850)), "or there would be no pause");
        assert_eq!(hold.step(at(2_600)), Step::Over, "the deadline has the last word");
    }

    #[test]
    fn failures_count_until_there_is_an_answer() {
        let mut hold = renewed();
        for n in 0..3 {
            assert_eq!(hold.failures(), n);
            hold.failed(at(1_000), Duration::ZERO);
        }
        hold.answered(at(1_100), at(3_700));
        assert_eq!(hold.failures(), 0);
    }

    #[test]
    fn a_doubt_asks_at_once_and_again_behind_an_answer_that_may_be_older() {
        let mut hold = renewed();
        hold.doubt(at(100));
        assert_eq!(hold.step(at(100)), Step::Ask);
        hold.ask(at(100));
        hold.doubt(at(101));
        assert_eq!(hold.step(at(102)), Step::Wait(at(1_100)), "one request at a time");
        hold.answered(at(100), at(2_700));
        assert_eq!(hold.step(at(102)), Step::Ask);
        hold.ask(at(102));
        hold.answered(at(102), at(2_702));
        assert_eq!(hold.step(at(103)), Step::Wait(at(1_102)), "and then in its turn");
    }

    /// As if the server told of the renewals themselves.
    #[test]
    fn doubts_without_end_cost_no_more_than_renewals() {
        let mut hold = renewed();
        let mut asked = 0;
        for now in 0..30_000 {
            if hold.step(at(now)) == Step::Ask {
                asked += 1;
                hold.ask(at(now));
                hold.answered(at(now), at(now + 2_600));
                hold.doubt(at(now));
            }
        }
        assert!((29..=29 + u32::from(DOUBTS)).contains(&asked), "{asked}");
        // A turn without one, and they are heard again.
        hold.ask(at(30_000));
        hold.answered(at(30_000), at(32_600));
        hold.ask(at(31_000));
        hold.answered(at(31_000), at(33_600));
        hold.doubt(at(31_001));
        assert_eq!(hold.step(at(31_001)), Step::Ask);
    }

    #[test]
    fn an_older_answer_takes_nothing_back() {
        let mut hold = renewed();
        hold.answered(at(1_000), at(3_600));
        hold.answered(at(500), at(3_100));
        assert_eq!(hold.deadline(), at(3_600));
    }

    #[test]
    fn an_extension_by_little_puts_no_renewal_off() {
        let mut hold = renewed();
        for sent in [300, 600, 900] {
            hold.extended(at(sent), Duration::from_secs(1), at(sent + 900));
        }
        assert_eq!(hold.step(at(1_000)), Step::Ask);
    }

    #[test]
    fn a_fixed_hold_is_looked_at_and_not_lengthened() {
        let mut hold = Schedule::new(Kind::Fixed, Duration::from_secs(3), at(1_000), at(2_600));
        assert_eq!(hold.step(at(1_000)), Step::Ask);
        assert_eq!(hold.ask(at(1_000)), Duration::from_millis(1_600));
        hold.answered(at(1_000), at(2_600));
        assert_eq!(hold.step(at(2_600)), Step::Over);
        hold.extended(at(2_000), Duration::from_secs(6), at(7_000));
        assert_eq!(hold.step(at(2_600)), Step::Ask, "as was planned");
        hold.ask(at(2_600));
        hold.answered(at(2_600), at(7_000));
        assert_eq!(hold.step(at(2_600)), Step::Wait(at(4_600)));
        hold.extended(at(2_000), Duration::from_millis(200), at(2_170));
        assert_eq!(hold.step(at(2_600)), Step::Wait(at(4_000)), "a shorter one makes no looks frequent");
        assert_eq!(hold.lease(), Duration::from_secs(6));
    }
}
