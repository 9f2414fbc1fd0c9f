//! Work that takes several steps, during which its client may close.
//!
//! Some work checks for a request to stop before each step, and some runs its steps in nested calls.

use std::time::Duration;

use tokio::sync::Notify;

use crate::simulation::history::{History, Operation, Share, tolerate};
use crate::simulation::ms;
use crate::simulation::world::{Process, World};
use crate::{AnyClient, ErrorKind, Held, Lock};

/// How long a nested call waits for its lock. A longer wait would let the queues of the enclosing locks grow.
const NESTED_WAIT: Duration = ms(200);

/// The kind of call that runs some work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    /// `run` or `run_spawned`.
    Guard,
    Once,
    Leader,
    Scheduler,
}

impl Origin {
    const COUNT: usize = 4;

    /// Favours the kinds that have the most cases.
    pub(super) fn random(rng: &mut fastrand::Rng) -> Self {
        use Origin::{Guard, Leader, Once, Scheduler};
        rng.choice([Guard, Guard, Once, Leader, Scheduler, Scheduler, Scheduler]).unwrap()
    }
}

/// Reports when work is about to start in one process.
#[derive(Default)]
pub(super) struct WorkStarts([Notify; Origin::COUNT]);

impl WorkStarts {
    pub(super) fn notify(&self, origin: Origin) {
        self.0[origin as usize].notify_waiters();
    }

    pub(super) async fn next(&self, origin: Origin) {
        self.0[origin as usize].notified().await;
    }
}

/// Why work has returned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    /// It has taken all steps, and has seen no request.
    Finished,
    /// It has seen the request of its closing client.
    SawClosing,
    /// It has seen another client's request.
    SawOperator,
    /// Its hold has ended, or a nested call has failed.
    Interrupted,
}

pub(super) struct Steps {
    world: World,
    history: History,
    process: Process,
    count: u8,
    checks: bool,
    /// The lock of the nested calls. No call waits for another lock while it holds this one.
    nested_lock: Option<Lock>,
}

impl Steps {
    pub(super) fn new(
        world: &World,
        history: &History,
        process: &Process,
        client: &AnyClient,
        origin: Origin,
    ) -> Self {
        let mut rng = world.rng();
        // A scheduled run is asked to stop only after half of the limit, so it must last that long.
        let count = if origin == Origin::Scheduler { rng.u8(4..=10) } else { rng.u8(1..=6) };
        Self {
            world: world.clone(),
            history: history.clone(),
            process: process.clone(),
            count,
            checks: rng.u8(..3) > 0,
            nested_lock: (rng.u8(..3) == 0).then(|| client.lock("nested").unwrap().max_wait(NESTED_WAIT)),
        }
    }

    pub(super) async fn run(&self, held: &Held, operation: &Operation) -> Ending {
        let mut rng = self.world.rng();
        for _ in 0..self.count {
            let duration = ms(rng.u64(1..150));
            let ending = match &self.nested_lock {
                Some(lock) if rng.bool() => self.nested_step(lock, held, duration).await,
                _ => self.step(held, operation, duration).await,
            };
            if ending != Ending::Finished {
                return ending;
            }
            if !operation.is_held() {
                return Ending::Interrupted;
            }
        }
        Ending::Finished
    }

    async fn step(&self, held: &Held, operation: &Operation, duration: Duration) -> Ending {
        if self.checks && held.is_stop_requested() {
            if held.record.stop().operator_reason().is_some() {
                return Ending::SawOperator;
            }
            assert!(self.process.is_closing(), "no client has asked {held:?} to stop");
            return Ending::SawClosing;
        }
        operation.work_for(duration).await;
        Ending::Finished
    }

    async fn nested_step(&self, lock: &Lock, outer: &Held, duration: Duration) -> Ending {
        let mut operation = self.history.begin(&self.process, lock.name(), Share::LOCK);
        let work = |held: Held| async move {
            operation.acquired(&held);
            operation.begin_work();
            self.step(&held, &operation, duration).await
        };
        match lock.run(work).await {
            Ok(done) => done.output,
            // `tolerate` cannot judge `Closed` in spawned work, because the library's task has no current process.
            Err(error) if error.kind() == ErrorKind::Closed => {
                assert!(self.process.is_closing(), "a nested call of {outer:?} was refused: {error}");
                Ending::Interrupted
            }
            Err(error) => {
                tolerate::<()>(Err(error));
                Ending::Interrupted
            }
        }
    }
}
