//! Plays years of orders on a gate that is saved and restored.

use std::collections::BTreeMap;
use std::ops::Range;

use futures_util::FutureExt as _;

use super::DAY;
use crate::{FenceError, Gate, Mark, Token, Verdict};

/// In September 2020. A gate's time never passes the system clock, so the tests use an earlier time.
const START: u64 = 1_600_000_000_000_000;

fn token(resource: &str, day: u64) -> Token {
    Token::new(resource, START + day * DAY, [2; 16]).unwrap()
}

fn order(day: u64, number: u64) -> Token {
    Token::new(format!("orders:{day}-{number}"), START + day * DAY + number, [2; 16]).unwrap()
}

fn admit_orders(gate: &Gate, day: u64, count: u64) {
    for number in 0..count {
        gate.admit(&order(day, number)).unwrap();
    }
}

/// Saves the gate by name, as a table does.
fn restart(gate: &mut Gate) {
    *gate = Gate::from_marks(gate.marks().into_iter().collect::<BTreeMap<_, _>>());
}

/// Plays 300 orders a day, with a restart every week. The leader uses its mark every 31 days.
fn play(gate: &mut Gate, days: Range<u64>) {
    for day in days {
        admit_orders(gate, day, 300);
        if day % 31 == 0 {
            assert_eq!(gate.admit(&token("leader", 0)).err(), None, "day {day}");
        }
        if day % 7 == 0 {
            restart(gate);
        }
    }
}

#[test]
fn gate_that_is_restored_every_week_forgets_old_marks_and_refuses_their_stale_tokens() {
    let mut gate = Gate::new();
    play(&mut gate, 0..200);
    let size = gate.marks().len();
    assert!(size <= 50 * 300, "{size} entries");
    for day in 0..200 {
        let order = order(day, 299);
        let stale = Token::new(order.resource(), order.sequence() - 1, [1; 16]).unwrap();
        assert!(gate.admit(&stale).unwrap_err().is_refused(), "{stale}");
    }
}

#[test]
fn monthly_leader_keeps_its_mark_through_downtime_in_which_it_misses_a_turn() {
    for downtime in [9, 45, 300] {
        let mut gate = Gate::new();
        play(&mut gate, 0..61);
        restart(&mut gate);
        // A message from before the downtime was still in the queue.
        gate.admit(&order(60, 300)).unwrap();
        let resumed = 61 + downtime;
        play(&mut gate, resumed..resumed + 52);
        assert_eq!(gate.mark("orders:50-0"), None, "the gate forgets again after {downtime} days");
    }
}

#[test]
fn restored_gate_that_gets_its_orders_once_a_month_forgets_too() {
    let mut gate = Gate::new();
    for month in 0..20 {
        admit_orders(&gate, month * 30, 1_000);
        gate.admit(&token("leader", 0)).unwrap();
        restart(&mut gate);
    }
    assert_eq!(gate.mark("orders:0-0"), None);
}

#[test]
fn open_passage_is_saved_as_a_use() {
    let gate = Gate::new();
    let leader = token("leader", 0);
    let _passage = gate.enter(&leader).now_or_never().unwrap().unwrap();
    (0..60).for_each(|day| admit_orders(&gate, day, 2));
    let restored = Gate::from_marks(gate.marks());
    admit_orders(&restored, 60, 10_000);
    assert_eq!([restored.mark("leader"), restored.mark("orders:0-0")], [Some(leader.mark()), None]);
}

#[test]
fn list_without_its_notes_counts_as_just_used_once() {
    let mut gate = Gate::new();
    play(&mut gate, 0..70);
    let marks = gate.marks().into_iter().filter(|(name, _)| !name.starts_with("leasehold:"));
    gate = Gate::from_marks(marks);
    play(&mut gate, 70..105);
    assert!(gate.mark("orders:40-0").is_some());
    play(&mut gate, 105..120);
    assert!(matches!(gate.admit(&order(40, 0)), Err(FenceError::TooOld { .. })));
}

#[test]
fn resource_with_the_name_of_a_note_keeps_its_mark() {
    let mut gate = Gate::new();
    let token = token("leasehold:gate:used-at:leader", 0);
    gate.admit(&token).unwrap();
    restart(&mut gate);
    assert_eq!(gate.admit(&token), Ok(Verdict::Same));
}

#[test]
fn corrupt_times_make_a_gate_forget_no_recent_mark() {
    let now = u64::try_from(std::time::UNIX_EPOCH.elapsed().unwrap().as_micros()).unwrap();
    let recent = Mark::new(now - DAY, [2; 16]);
    let header = super::Header { time: u64::MAX, length: 4 };
    let gate = Gate::from_marks([
        ("", Mark::new(1, header.to_holder())),
        ("recent", recent),
        ("corrupt", Mark::new(u64::MAX, [2; 16])),
        (super::KNOWN_SINCE, Mark::new(u64::MAX, super::NOTE_HOLDER)),
    ]);
    admit_orders(&gate, 0, 10_000);
    assert_eq!(gate.mark("recent"), Some(recent));
}
