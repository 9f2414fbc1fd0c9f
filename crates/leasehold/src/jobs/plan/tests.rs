//! The job runs every ten minutes with two attempts. Times are in seconds, and the latest occurrence is at 600.

use std::time::UNIX_EPOCH;

use super::SlotView::{Delayed, Done, Paused, Retryable, Running, Unstarted};
use super::Step::{Queue, Read, Sleep, Start, Try, Watch};
use super::*;
use crate::job_records::fixed_slot::SlotId;
use crate::job_records::{Missed, Pause, Success, occurrence};
use crate::types::ClientHolder;

const BASE: u64 = 1_800_000_000;

fn at(seconds: u64) -> SystemTime {
    UNIX_EPOCH + s(BASE + seconds)
}

fn s(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// Returns a loop's first attempt for the occurrence at `time`.
fn attempt(time: u64, retry: Retry) -> SlotAttempt {
    let holder = ClientHolder {
        owner: OwnerId { client: Uuid::max(), count: 1 }.to_string(),
        token: 1,
        since: None,
        lease: None,
        observed_at: at(time).into(),
        holder_info: String::new(),
    };
    SlotAttempt {
        slot: SlotId::occurrence(at(time).into()),
        number: 1,
        id: 1,
        holder: Box::new(holder),
        last_success: None,
        retry,
        by_loop: true,
        is_nested: false,
    }
}

/// The inputs of `plan`.
#[derive(Clone)]
struct Case {
    policy: Policy,
    progress: Progress,
    job: JobStatus,
    slot: Option<(Target, SlotView)>,
    holds_lock: bool,
}

impl Case {
    /// Returns a job without attempts at the time 700. It is due from `due`, and may start 200 s late.
    fn due(due: u64) -> Self {
        let schedule = Schedule::new("*/10 * * * *", "UTC").unwrap();
        Self {
            policy: Policy { schedule, max_lateness: s(200), poll_interval: s(60), client: Uuid::nil() },
            progress: Progress { due: at(due), trying_since: None, postponed: None, latest_started: None },
            job: JobStatus { read_at: at(700).into(), ..JobStatus::default() },
            slot: None,
            holds_lock: false,
        }
    }

    fn with(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self
    }

    fn now(self, time: u64) -> Self {
        self.with(|case| case.job.read_at = at(time).into())
    }

    fn locked(self) -> Self {
        self.with(|case| case.holds_lock = true)
    }

    fn trying_since(self, time: u64) -> Self {
        self.with(|case| case.progress.trying_since = Some(at(time)))
    }

    fn running(self, attempt: SlotAttempt) -> Self {
        self.with(|case| case.job.attempts.running = Some(attempt))
    }

    fn failed(self, attempt: SlotAttempt, error: Option<&str>) -> Self {
        self.with(|case| {
            case.job.attempts.failure =
                Some(FailedAttempt { attempt, error: error.map(Into::into), exit_code: None });
            case.job.attempts.failing = true;
        })
    }

    fn handed_over(self, time: u64) -> Self {
        self.failed(attempt(time, Retry::HandedOver), Some("stopped"))
    }

    fn succeeded(self, time: u64) -> Self {
        let SlotAttempt { slot, holder, .. } = attempt(time, Retry::Unknown);
        let success = Success { slot, attempt: 1, tag: None, holder, read_at: self.job.read_at };
        self.with(|case| case.job.success = Some(success))
    }

    fn paused(self, since: u64, until: u64) -> Self {
        let pause = Pause { since: at(since).into(), until: Some(at(until).into()), reason: String::new() };
        self.with(|case| case.job.pause = Some(pause))
    }

    /// Sets the record's due time, and an occurrence that a previous schedule has missed.
    fn recorded_due(self, due: u64, missed: Option<u64>) -> Self {
        self.with(|case| {
            case.job.next_run = occurrence::select(&case.policy.schedule, at(due - 1).into(), false).ok();
            case.job.missed =
                missed.map(|time| Missed { first: at(time).into(), last: at(time).into(), count: 1 });
        })
    }

    fn restored(self, snapshot: Self) -> Self {
        Self { job: snapshot.job, ..self }
    }

    fn latest(self, view: SlotView) -> Self {
        self.with(|case| case.slot = Some((latest(), view)))
    }

    fn unfinished(self, time: u64, view: SlotView) -> Self {
        self.with(|case| case.slot = Some((Target::Unfinished(at(time)), view)))
    }

    fn plan(&self) -> Plan {
        let occurrences = Occurrences { latest: at(600), next: at(1_200) };
        let snapshot = Snapshot { job: &self.job, slot: self.slot, occurrences, holds_lock: self.holds_lock };
        plan(&self.policy, self.progress, &snapshot)
    }

    /// Returns the case for the next pass, which has read no slot yet.
    fn after_its_step(self) -> Self {
        Self { progress: self.plan().progress, slot: None, ..self }
    }
}

fn latest() -> Target {
    Target::Occurrence(at(600))
}

const RETRY: Retry = Retry::After(Duration::ZERO);

/// Each row has a name, the inputs, the step, and the loop's due time after it.
#[track_caller]
fn check<const N: usize>(rows: [(&str, Case, Step, u64); N]) {
    for (name, case, step, due) in rows {
        let plan = case.plan();
        assert_eq!((plan.step, plan.progress.due), (step, at(due)), "{name}");
    }
}

#[test]
fn the_latest_occurrence_runs_once_it_is_due() {
    let due = || Case::due(600);
    let granted = || Case::due(1_200).failed(attempt(600, Retry::Granted), Some("no mail"));
    check([
        ("idle", Case::due(1_200), Sleep(s(60)), 1_200),
        ("nearly due", Case::due(1_200).now(1_190), Sleep(s(10)), 1_200),
        ("clock set back", Case::due(6_000).now(1_190), Sleep(s(10)), 1_200),
        ("clock set back during the reads", due().latest(Done).now(100), Sleep(s(0)), 600),
        ("due", due(), Read(latest()), 600),
        ("the next has become due during the reads", Case::due(1_200).now(1_201), Sleep(s(0)), 1_200),
        ("open", due().latest(Unstarted), Try(s(2)), 600),
        ("open under the lock", due().latest(Unstarted).locked(), Start, 600),
        ("done", due().latest(Done), Sleep(s(0)), 1_200),
        ("done under the lock", due().latest(Done).locked(), Sleep(s(0)), 1_200),
        ("paused", due().latest(Paused), Sleep(s(0)), 1_200),
        ("too late", due().latest(Unstarted).now(801), Sleep(s(0)), 1_200),
        ("too late only after locking", due().latest(Unstarted).now(801).locked(), Start, 600),
        ("too late under the lock", due().latest(Unstarted).now(806).locked(), Sleep(s(0)), 1_200),
        ("a retry is never too late", due().latest(Retryable).now(1_100), Try(s(2)), 600),
        ("delay", due().latest(Delayed(s(30))), Sleep(s(0)), 730),
        ("the next does not wait for a delay", due().latest(Delayed(s(900))), Sleep(s(0)), 1_200),
        ("granted retry", granted(), Read(latest()), 1_200),
        ("granted and open", granted().latest(Retryable), Try(s(2)), 600),
        ("granted but refused", granted().latest(Done), Sleep(s(60)), 1_200),
        ("granted but paused", granted().paused(650, 900), Sleep(s(60)), 1_200),
    ]);
    assert_eq!(due().latest(Paused).plan().skipped, Some(Skipped::Paused));
    assert_eq!(due().latest(Unstarted).now(801).plan().skipped, Some(Skipped::TooLate { first: at(600) }));
}

#[test]
fn a_standby_watches_a_run_and_queues_only_behind_other_holders() {
    let open = || Case::due(600).latest(Unstarted);
    let run = |time| attempt(time, RETRY);
    let by_call = |time| SlotAttempt { by_loop: false, ..run(time) };
    let named = SlotAttempt { slot: SlotId::named("by hand"), ..by_call(0) };
    let own = |case: &mut Case| case.policy.client = Uuid::max();
    check([
        ("a run while idle", Case::due(1_200).running(run(600)), Watch(s(60)), 1_200),
        ("a run of another schedule", Case::due(1_200).running(run(660)), Watch(s(60)), 1_200),
        ("a run of this client", Case::due(1_200).running(run(600)).with(own), Sleep(s(60)), 1_200),
        ("a call is never handed over", Case::due(1_200).running(by_call(600)), Sleep(s(60)), 1_200),
        ("a retry may follow", Case::due(600).latest(Running { is_last: false }), Watch(s(60)), 600),
        ("the last attempt", Case::due(600).latest(Running { is_last: true }), Sleep(s(0)), 1_200),
        ("an earlier run", open().running(run(0)).trying_since(600), Watch(s(60)), 600),
        ("an earlier run until it is too late", open().running(run(0)).now(790), Watch(s(10)), 600),
        ("a holder for 1 s", open().trying_since(699), Try(s(1)), 600),
        ("a holder for 2 s", open().trying_since(698), Queue(s(100)), 600),
        ("a call for an earlier occurrence", open().running(by_call(0)).trying_since(698), Watch(s(60)), 600),
        ("a call in a named slot", open().running(named).trying_since(698), Queue(s(100)), 600),
    ]);
    let after_run = open().running(run(0)).trying_since(600).after_its_step();
    assert_eq!(
        after_run.with(|case| case.job.attempts.running = None).latest(Unstarted).plan().step,
        Try(s(2))
    );
}

#[test]
fn an_unfinished_run_precedes_the_latest_occurrence() {
    let due = || Case::due(600);
    let stopped = || due().handed_over(0);
    let read = |time| Read(Target::Unfinished(at(time)));
    let by_call = SlotAttempt { by_loop: false, ..attempt(0, RETRY) };
    let delayed = || Case::due(1_200).failed(attempt(600, RETRY), None).unfinished(600, Delayed(s(20)));
    check([
        ("handed over", stopped(), read(0), 600),
        ("crashed", due().failed(attempt(0, RETRY), None), read(0), 600),
        ("of a previous schedule", Case::due(1_200).handed_over(660), read(660), 1_200),
        ("open", stopped().unfinished(0, Retryable), Try(s(2)), 600),
        ("open under the lock", stopped().unfinished(0, Retryable).locked(), Start, 600),
        ("it may need a retry", Case::due(1_200).handed_over(600).unfinished(600, Retryable), Try(s(2)), 600),
        ("found under the lock", stopped().latest(Unstarted).locked(), read(0), 600),
        ("first due later under its schedule", stopped().now(801).recorded_due(1_200, None), read(0), 600),
        ("just in time", stopped().now(800), read(0), 600),
        ("the latest is never too late", Case::due(1_200).handed_over(600).now(1_190), read(600), 1_200),
        ("after a short pause", stopped().paused(100, 200), read(0), 600),
        ("during its delay", delayed(), Sleep(s(20)), 1_200),
        ("still during its delay", delayed().after_its_step().now(715), Sleep(s(5)), 1_200),
        ("after its delay", delayed().after_its_step().now(720), read(600), 1_200),
        ("another hand-over during the delay", delayed().after_its_step().handed_over(660), read(660), 1_200),
    ]);
    let taken = Case::due(1_200).handed_over(600).unfinished(600, Running { is_last: true });
    assert_eq!(taken.running(attempt(600, Retry::Exhausted)).plan().step, Watch(s(60)));
    check(
        [
            ("a recorded failure", due().failed(attempt(0, RETRY), Some("no mail"))),
            ("no attempt left", due().failed(attempt(0, Retry::Exhausted), None)),
            ("stopped by an operator", due().failed(attempt(0, Retry::Stopped), None)),
            ("a crashed call", due().failed(by_call, None)),
            ("too late", stopped().now(801)),
            ("too late under its schedule", stopped().now(801).recorded_due(1_200, Some(60))),
            (
                "restored from a snapshot",
                due().running(attempt(600, RETRY)).after_its_step().restored(stopped()),
            ),
            ("paused", stopped().paused(100, 900)),
            ("paused over the following occurrence", stopped().paused(100, 650)),
            ("a later one is running", stopped().running(attempt(600, RETRY))),
            ("a later one has succeeded", stopped().succeeded(600)),
            ("in the future", due().handed_over(6_000)),
            ("the later one does not wait for its delay", stopped().unfinished(0, Delayed(s(20)))),
            ("its slot refuses", stopped().unfinished(0, Done)),
            ("its slot has refused", stopped().unfinished(0, Done).after_its_step()),
        ]
        .map(|(name, case)| (name, case, Read(latest()), 600)),
    );
}
