//! Generates the programs.

use std::time::Duration;

use proptest::bool::weighted;
use proptest::prelude::*;
use proptest::sample::select;

use crate::job_records::attempt::Retry;
use crate::job_records::fixed_slot::Rules;

/// The slots that a caller uses.
#[derive(Debug, Clone, Copy)]
pub(super) enum SlotKind {
    Named,
    EveryFiveMinutes,
    Cron(&'static str),
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Caller {
    /// `None` for the usual kind of the program's job.
    pub(super) kind: Option<SlotKind>,
    /// The caller's slot is that of a time this many minutes from now.
    pub(super) minutes: i64,
    pub(super) rules: Rules,
    pub(super) is_nested: bool,
}

/// A step that concerns an attempt selects it by its `age`: the number of attempts that have started since.
#[derive(Debug, Clone, Copy)]
pub(super) enum Step {
    Wait {
        seconds: u64,
    },
    /// A new owner takes the lock, even if it is held.
    Acquire,
    Release,
    /// If it `is_late`, the request's deadline has passed.
    Start {
        caller: Caller,
        is_late: bool,
    },
    RepeatStart,
    Succeed {
        age: usize,
    },
    /// Records a success without a start, which `record_success` allows.
    SucceedAtOnce(Caller),
    Fail {
        age: usize,
        /// Replaces the attempt's own rule, after a request to stop or for a hand-over.
        retry: Option<Retry>,
    },
    RepeatFail,
    Stop {
        age: usize,
    },
    Retry {
        age: usize,
    },
    Register {
        caller: Caller,
        replaces: bool,
    },
    Pause {
        seconds: Option<u64>,
        reason: &'static str,
    },
    Resume,
    Forget,
    LoseData,
}

fn kinds() -> impl Strategy<Value = SlotKind> {
    let schedules = ["*/5 * * * *", "*/5 * * * *", "*/10 * * * *"].map(SlotKind::Cron);
    select([&schedules[..], &[SlotKind::Named, SlotKind::EveryFiveMinutes]].concat())
}

fn callers() -> impl Strategy<Value = Caller> {
    let rules =
        (select(&[1, 2, 3, u32::MAX]), select(&[None, Some(0), Some(10)]), weighted(0.2), weighted(0.3));
    let rules = rules.prop_map(|(attempts, delay, force, is_loop)| Rules {
        attempts,
        retry_after: Duration::from_secs(delay.unwrap_or(0)),
        has_default_delay: delay.is_none(),
        force,
        loop_time: (is_loop && !force).then_some(Duration::from_secs(120)),
    });
    let minutes = select(&[0, 0, 0, 0, 0, 0, -5, -5, -15, 5, 30]);
    (proptest::option::weighted(0.15, kinds()), minutes, rules, weighted(0.15))
        .prop_map(|(kind, minutes, rules, is_nested)| Caller { kind, minutes, rules, is_nested })
}

fn steps() -> impl Strategy<Value = Step> {
    const MONTH: u64 = 31 * 24 * 3600;
    let ages = || select(&[0, 0, 0, 0, 1, 2]);
    let waits = select(&[1, 9, 10, 10, 60, 120, 270, 300, 300, 300, 300, 1_000, 4_000, MONTH]);
    let pauses = (select(&[None, Some(10), Some(300), Some(1_000)]), select(&["", "first", "second one"]));
    prop_oneof![
        16 => waits.prop_map(|seconds| Step::Wait { seconds }),
        6 => Just(Step::Acquire),
        1 => Just(Step::Release),
        20 => (callers(), weighted(0.05)).prop_map(|(caller, is_late)| Step::Start { caller, is_late }),
        1 => Just(Step::RepeatStart),
        6 => ages().prop_map(|age| Step::Succeed { age }),
        1 => callers().prop_map(Step::SucceedAtOnce),
        7 => (ages(), weighted(0.1))
            .prop_map(|(age, was_stopped)| Step::Fail { age, retry: was_stopped.then_some(Retry::Stopped) }),
        4 => ages().prop_map(hand_over),
        2 => Just(Step::RepeatFail),
        3 => ages().prop_map(|age| Step::Stop { age }),
        6 => ages().prop_map(|age| Step::Retry { age }),
        5 => (callers(), any::<bool>()).prop_map(|(caller, replaces)| Step::Register { caller, replaces }),
        4 => pauses.prop_map(|(seconds, reason)| Step::Pause { seconds, reason }),
        3 => Just(Step::Resume),
        1 => select(&[Step::Forget, Step::LoseData]),
    ]
}

fn hand_over(age: usize) -> Step {
    Step::Fail { age, retry: Some(Retry::HandedOver) }
}

/// Returns a hand-over between its start and that of its successor, with steps that race with it. Single steps would rarely
/// form such a sequence.
fn hand_overs() -> impl Strategy<Value = Vec<Step>> {
    let races = || {
        let steps = &[Step::Stop { age: 0 }, Step::Retry { age: 0 }, Step::RepeatFail, Step::LoseData];
        proptest::collection::vec(select(steps), 0..2)
    };
    (callers(), races(), races(), races()).prop_map(|(caller, before, after, later)| {
        let start = vec![Step::Acquire, Step::Start { caller, is_late: false }];
        [start.clone(), before, vec![hand_over(0)], after, start, later].concat()
    })
}

/// Returns programs, each with the usual kind of its slots.
pub(super) fn programs() -> impl Strategy<Value = (SlotKind, Vec<Step>)> {
    let parts = prop_oneof![20 => steps().prop_map(|step| vec![step]), 1 => hand_overs()];
    (kinds(), proptest::collection::vec(parts, 1..60).prop_map(|parts| parts.concat()))
}
