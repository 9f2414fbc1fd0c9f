//! Generates programs of nested calls.

use std::sync::Arc;
use std::time::Duration;

use leasehold_tests::ms;
use leasehold_tests::rng::Rng;

pub(super) const LOCKS: [&str; 3] = ["a", "b", "c"];

const LEVELS: u32 = 4;

#[derive(Debug, Clone, Copy)]
pub(super) enum Method {
    Run,
    RunSpawned,
    GuardRun,
    Once,
    MultiRun,
    MultiRunSpawned,
}

#[derive(Debug)]
pub(super) struct Call {
    pub(super) method: Method,
    pub(super) locks: Vec<&'static str>,
    pub(super) max_wait: Duration,
    /// The caller drops the call after this time.
    pub(super) timeout: Option<Duration>,
    pub(super) work: Vec<Step>,
}

/// Work takes its steps in order, so it does not write while it awaits a nested call.
#[derive(Debug)]
pub(super) enum Step {
    /// Writes under the call's own locks for this long.
    Write(Duration),
    /// Awaits one call, or joins several.
    Calls(Vec<Arc<Call>>),
}

/// Returns the outermost calls of a program, which one task joins.
pub(super) fn program(rng: &mut Rng) -> Vec<Arc<Call>> {
    let has_timeouts = !rng.once_in(4);
    Generator { rng, has_timeouts }.calls(1)
}

struct Generator<'a> {
    rng: &'a mut Rng,
    has_timeouts: bool,
}

impl Generator<'_> {
    fn calls(&mut self, level: u32) -> Vec<Arc<Call>> {
        let count = *self.rng.one_of(&[1, 1, 1, 2, 3]);
        (0..count).map(|_| Arc::new(self.call(level))).collect()
    }

    fn call(&mut self, level: u32) -> Call {
        use Method::{GuardRun, MultiRun, MultiRunSpawned, Once, Run, RunSpawned};
        let method =
            *self.rng.one_of(&[Run, Run, RunSpawned, RunSpawned, GuardRun, Once, MultiRun, MultiRunSpawned]);
        let lock_count = if matches!(method, MultiRun | MultiRunSpawned) { 2 + self.rng.index(2) } else { 1 };
        let first_lock = self.rng.index(LOCKS.len());
        let has_timeout = self.has_timeouts && self.rng.once_in(4);
        let step_count = 1 + self.rng.below(3);
        Call {
            method,
            locks: LOCKS.into_iter().cycle().skip(first_lock).take(lock_count).collect(),
            max_wait: ms(*self.rng.one_of(&[0, 50, 500, 2_000, 2_000])),
            timeout: has_timeout.then(|| ms(self.rng.below(150))),
            work: (0..step_count).map(|_| self.step(level)).collect(),
        }
    }

    fn step(&mut self, level: u32) -> Step {
        if level == LEVELS || self.rng.once_in(2) {
            Step::Write(ms(1 + self.rng.below(100)))
        } else {
            Step::Calls(self.calls(level + 1))
        }
    }
}
