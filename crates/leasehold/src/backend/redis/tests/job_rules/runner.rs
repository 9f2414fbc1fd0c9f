//! Turns the steps of a program into the requests that a client would send.

use std::time::Duration;

use proptest::test_runner::TestCaseError;

use super::step::{Caller, SlotKind, Step};
use super::stores::Stores;
use crate::backend::api::{LoopState, SlotOp, Worker};
use crate::base::ServerTime;
use crate::job_records::fixed_slot::{FixedSlot, KEEP_JOB};
use crate::job_records::{FailedAttempt, JobStatus, Missed, Pause, SlotAttempt, Success, zone_rules};
use crate::{Schedule, Slot};

/// The stores differ about a record in the very millisecond in which it expires. Steps take whole seconds, so none falls
/// on the end of this time.
const RETENTION: Duration = Duration::from_millis(900_500);

const HOLDER_INFO: &str = "p1@host/label";

#[derive(Clone)]
struct StartRequest {
    slot: FixedSlot,
    worker: Worker<'static>,
    id: u64,
    deadline: ServerTime,
    missed: Option<Missed>,
}

pub(super) struct Runner {
    stores: Stores,
    usual_kind: SlotKind,
    /// One of each slot that a step has used.
    slots: Vec<FixedSlot>,
    last_request: Option<StartRequest>,
    last_failure: Option<(FixedSlot, FailedAttempt)>,
    started: Vec<(StartRequest, SlotAttempt)>,
    /// The job's record after the previous step.
    job: Option<JobStatus>,
    /// The latest pause that a loop would have read.
    pause: Option<Pause>,
    /// The same for a success.
    success: Option<Success>,
}

impl Runner {
    pub(super) async fn run(usual_kind: SlotKind, steps: &[Step]) -> Result<(), TestCaseError> {
        let mut runner = Self {
            stores: Stores::new().await,
            usual_kind,
            slots: Vec::new(),
            last_request: None,
            last_failure: None,
            started: Vec::new(),
            job: None,
            pause: None,
            success: None,
        };
        runner.stores.acquire().await;
        for step in steps {
            runner.apply(*step).await?;
            runner.job = runner.stores.send(SlotOp::Read(None)).await?.and_then(|records| records.job);
            runner.pause = runner.job.as_ref().and_then(|job| job.pause.clone()).or(runner.pause);
            runner.success = runner.job.as_ref().and_then(|job| job.success.clone()).or(runner.success);
        }
        for slot in &runner.slots {
            runner.stores.send(SlotOp::Read(Some(slot))).await?;
        }
        Ok(())
    }

    async fn apply(&mut self, step: Step) -> Result<(), TestCaseError> {
        match step {
            Step::Wait { seconds } => self.stores.wait(Duration::from_secs(seconds)).await,
            Step::Acquire => self.stores.acquire().await,
            Step::Release => self.stores.release(),
            Step::LoseData => self.stores.lose_data(),
            Step::Start { caller, is_late } => {
                let request = self.start_request(caller, is_late);
                self.start(request).await?;
            }
            Step::RepeatStart => {
                let Some(request) = self.last_request.clone() else { return Ok(()) };
                self.start(request).await?;
            }
            Step::Succeed { age } => {
                let Some((request, _)) = self.attempt(age) else { return Ok(()) };
                self.send(SlotOp::Succeed { slot: &request.slot, worker: request.worker }).await?;
            }
            Step::SucceedAtOnce(caller) => {
                let slot = self.slot(caller);
                self.send(SlotOp::Succeed { slot: &slot, worker: self.worker(caller) }).await?;
            }
            Step::Fail { age, retry } => {
                let Some((request, mut attempt)) = self.attempt(age) else { return Ok(()) };
                attempt.retry = retry.unwrap_or(attempt.retry);
                let failure =
                    FailedAttempt { attempt, error: Some("no mail".to_owned()), exit_code: Some(3) };
                self.send(SlotOp::Fail { slot: &request.slot, failure: &failure }).await?;
                self.last_failure = Some((request.slot, failure));
            }
            Step::RepeatFail => {
                let Some((slot, failure)) = self.last_failure.clone() else { return Ok(()) };
                self.send(SlotOp::Fail { slot: &slot, failure: &failure }).await?;
            }
            Step::Stop { age } => {
                let Some((_, attempt)) = self.attempt(age) else { return Ok(()) };
                self.send(SlotOp::Stop(&attempt)).await?;
            }
            Step::Retry { age } => {
                let Some((_, attempt)) = self.attempt(age) else { return Ok(()) };
                self.send(SlotOp::Retry(&attempt)).await?;
            }
            Step::Register { caller, replaces } => {
                let slot = self.slot(caller);
                let pause = self.pause.clone().filter(|_| slot.rules.loop_time.is_some());
                if slot.next_run.is_some() {
                    let success = self.success.clone().filter(|success| success.slot == slot.id);
                    let missed = self.missed_of_other_schedule(&slot);
                    let of_loop =
                        LoopState { pause: pause.as_ref(), success: success.as_ref(), missed, is_new: false };
                    self.send(SlotOp::Register { slot: &slot, replaces, of_loop }).await?;
                }
            }
            Step::Pause { seconds, reason } => {
                let duration = seconds.map(Duration::from_secs);
                let keep = duration.unwrap_or(KEEP_JOB * 12) + KEEP_JOB;
                let is_overdue = self.job.as_ref().is_some_and(JobStatus::is_overdue);
                self.send(SlotOp::Pause { duration, reason, keep, is_overdue }).await?;
            }
            Step::Resume => self.send(SlotOp::Resume).await?,
            Step::Forget => self.send(SlotOp::Forget).await?,
        }
        Ok(())
    }

    async fn send(&mut self, op: SlotOp<'_>) -> Result<(), TestCaseError> {
        self.stores.send(op).await.map(drop)
    }

    fn slot(&mut self, Caller { kind, minutes, rules, .. }: Caller) -> FixedSlot {
        let mut slot = match kind.unwrap_or(self.usual_kind) {
            SlotKind::Named => Slot::named(&format!("name {minutes}"), RETENTION).unwrap().tag(u64::MAX),
            SlotKind::EveryFiveMinutes => Slot::every(Duration::from_secs(300)).unwrap(),
            SlotKind::Cron(expression) => Slot::cron(schedule(expression)),
        };
        slot.rules = rules;
        let time = ServerTime(self.stores.now.0.saturating_add_signed(minutes * 60_000_000));
        let slot = slot.retention(RETENTION).unwrap().fix(time).unwrap();
        if self.slots.iter().all(|known| known.id != slot.id) {
            self.slots.push(slot.clone());
        }
        slot
    }

    fn start_request(&mut self, caller: Caller, is_late: bool) -> StartRequest {
        let slot = self.slot(caller);
        let now = self.stores.now;
        StartRequest {
            worker: self.worker(caller),
            id: self.last_request.as_ref().map_or(1, |last| last.id + 1),
            deadline: if is_late { now } else { slot.success_lifetime().end(now) },
            missed: self.missed_before(&slot),
            slot,
        }
    }

    fn missed_before(&self, slot: &FixedSlot) -> Option<Missed> {
        let own = slot.next_run.as_ref().filter(|_| slot.occurrence().is_some())?;
        let mut job = self.job.clone()?;
        job.skip_pause();
        let known = job.next_run.filter(|known| known.fingerprint == own.fingerprint)?;
        zone_rules::missed(&schedule(&own.schedule), own, &known)
    }

    /// Returns an occurrence that a loop reports when it replaces the schedule. The job has moved past it, unless it is late.
    fn missed_of_other_schedule(&self, slot: &FixedSlot) -> Option<Missed> {
        let known = self.job.as_ref()?.next_run.as_ref().filter(|_| slot.rules.loop_time.is_some())?;
        let time = if known.due <= self.stores.now { known.due } else { known.start };
        Some(Missed { first: time, last: time, count: 1 })
    }

    async fn start(&mut self, request: StartRequest) -> Result<(), TestCaseError> {
        self.last_request = Some(request.clone());
        let StartRequest { ref slot, worker, id, deadline, missed } = request;
        let op = SlotOp::Start { slot, worker, id, deadline, missed };
        let running = self.stores.send(op).await?.and_then(|records| records.attempts.running);
        if let Some(attempt) = running.filter(|attempt| attempt.id == id) {
            self.started.push((request, SlotAttempt { is_nested: worker.is_nested, ..attempt }));
        }
        Ok(())
    }

    fn attempt(&self, age: usize) -> Option<(StartRequest, SlotAttempt)> {
        self.started.iter().nth_back(age).cloned()
    }

    fn worker(&self, caller: Caller) -> Worker<'static> {
        Worker { owner: self.stores.owner, holder_info: HOLDER_INFO, is_nested: caller.is_nested }
    }
}

fn schedule(expression: &str) -> Schedule {
    Schedule::new(expression, "UTC").unwrap()
}
