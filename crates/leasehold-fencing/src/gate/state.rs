//! A gate's marks, and the rules by which it forgets old ones.

use std::collections::HashMap;
use std::sync::Arc;
use std::task::Waker;
use std::time::UNIX_EPOCH;

use crate::error::FenceError;
use crate::token::Token;
use crate::verdict::{Mark, Verdict};

/// A day in microseconds, the unit of a clock-based sequence.
pub(super) const DAY: u64 = 86_400_000_000;

/// How long an unused mark is kept. That is 40 days, and one more by which the gate's time can lag.
const KEEP: u64 = 41 * DAY;

/// A restored gate takes a longer step of its time for downtime. A shorter one cannot delay a monthly use beyond [`KEEP`].
const DOWNTIME: u64 = 8 * DAY;

/// How long an unused mark is kept in the [`KEEP`] after downtime. Without a limit, a gate that gets its new resources
/// once a month would never forget.
const KEEP_AFTER_DOWNTIME: u64 = 401 * DAY;

/// A lower sequence is plain. The clock passed this one in 2001.
pub(super) const FIRST_CLOCK_BASED: u64 = 1_000_000_000_000_000;

/// A gate with fewer marks forgets none.
const FIRST_SWEEP: usize = 10_000;

#[derive(Default)]
pub(super) struct State {
    pub(super) entries: HashMap<Arc<str>, Entry>,
    /// The highest sequence with which a resource was added, capped by the system clock.
    pub(super) time: u64,
    /// Above the sequence of every mark that a sweep has removed.
    pub(super) floor: u64,
    /// The uses before this time are unknown, so no entry has a lower `used_at`.
    pub(super) known_since: u64,
    /// The time at which the latest downtime ended.
    pub(super) resumed_at: u64,
    /// Only a restored gate can have been down.
    pub(super) is_restored: bool,
    /// The number of entries after the latest sweep.
    pub(super) swept_size: usize,
}

impl State {
    /// Needs only one map lookup for a known resource, because a consumer calls it for every message.
    pub(super) fn admit(&mut self, token: &Token) -> Result<Verdict, FenceError> {
        let Some(entry) = self.entries.get_mut(token.resource()) else {
            return self.add(token).map(|()| Verdict::Newer);
        };
        let verdict = FenceError::unless_accepted(token, Some(entry.mark))?;
        if verdict == Verdict::Newer {
            entry.raise(token.mark());
        }
        entry.used_at = self.time;
        Ok(verdict)
    }

    fn add(&mut self, token: &Token) -> Result<(), FenceError> {
        if (FIRST_CLOCK_BASED..self.floor).contains(&token.sequence()) {
            return Err(FenceError::too_old(token, self.floor));
        }
        self.advance_time(token.sequence());
        self.entries.insert(token.resource_arc(), Entry::new(token.mark(), self.time));
        if self.entries.len() >= FIRST_SWEEP.max(self.swept_size + self.swept_size / 2) {
            self.sweep();
        }
        Ok(())
    }

    pub(super) fn advance_time(&mut self, sequence: u64) {
        if sequence < FIRST_CLOCK_BASED {
            return;
        }
        let clock = UNIX_EPOCH.elapsed().ok().and_then(|clock| clock.as_micros().try_into().ok());
        let previous = self.time;
        self.time = previous.max(sequence.min(clock.unwrap_or(0)));
        if self.time - previous > DAY {
            // The time has stood still, so these entries may have been used just now.
            for entry in self.entries.values_mut().filter(|entry| entry.used_at == previous) {
                entry.used_at = self.time;
            }
            if self.known_since == previous {
                self.known_since = self.time;
            }
        }
        if self.is_restored && self.time - previous > DOWNTIME {
            self.resumed_at = self.time;
        }
    }

    fn sweep(&mut self) {
        let was_recently_down = self.time.saturating_sub(self.resumed_at) <= KEEP;
        let keep = if was_recently_down { KEEP_AFTER_DOWNTIME } else { KEEP };
        let cutoff = self.time.saturating_sub(keep);
        self.entries.retain(|_, entry| {
            let sequence = entry.mark.sequence();
            let is_old = (FIRST_CLOCK_BASED..cutoff).contains(&sequence) && entry.used_at < cutoff;
            let is_forgotten = is_old && entry.is_idle() && !entry.is_pinned;
            if is_forgotten {
                self.floor = self.floor.max(sequence + 1);
            }
            !is_forgotten
        });
        self.swept_size = self.entries.len();
        self.entries.shrink_to(self.swept_size * 2);
    }
}

/// The state of one resource.
///
/// Invariants:
///
/// 1. `current` counts the open passages with `mark`, and `older` those with lower marks.
/// 2. No passage opens while `older` is above 0.
/// 3. All `waiting` tasks are woken when `older` reaches 0 or `mark` is raised.
pub(super) struct Entry {
    pub(super) mark: Mark,
    pub(super) current: usize,
    pub(super) older: usize,
    pub(super) waiting: Vec<Waker>,
    /// The gate's time at the latest use.
    pub(super) used_at: u64,
    /// No sweep removes a pinned entry.
    pub(super) is_pinned: bool,
}

impl Entry {
    pub(super) fn new(mark: Mark, used_at: u64) -> Self {
        Self { mark, current: 0, older: 0, waiting: Vec::new(), used_at, is_pinned: false }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.current == 0 && self.older == 0 && self.waiting.is_empty()
    }

    fn raise(&mut self, mark: Mark) {
        self.mark = mark;
        self.older += std::mem::take(&mut self.current);
        self.wake();
    }

    pub(super) fn wake(&mut self) {
        self.waiting.drain(..).for_each(Waker::wake);
    }
}
