//! Literal lists of `Gate::marks`. Never edit one to make a test pass.

use leasehold_fencing::{FenceError, Gate, Mark};
use leasehold_testdb::tokens::token;

/// The name, the sequence and the holder of each entry, in the order of the names.
type List = [(&'static str, u64, u128)];

const HOLDER: u128 = 0x0202_0202_0202_0202_0202_0202_0202_0202;
const NOTE: u128 = 0x6c65_6173_6568_6f6c_643a_6761_7465_3a31;

/// The sequence of the newest mark in each list.
const NEWEST: u64 = 1_700_000_000_000_000;

const OF_0_15: &List = &[
    ("", 1_640_000_000_000_000, 0),
    ("leader", 1_600_000_000_000_000, HOLDER),
    ("orders:1", 1_650_000_000_000_000, HOLDER),
    ("orders:2", 1_700_000_000_000_000, HOLDER),
    ("plain", 7, HOLDER),
];

const OF_0_16: &List = &[
    ("", 1_640_000_000_000_000, 0x0006_0a24_181e_4000_0000_0000_0000_0008),
    ("leader", 1_600_000_000_000_000, HOLDER),
    ("leasehold:gate:known-since", 1_660_000_000_000_000, NOTE),
    ("leasehold:gate:resumed-at", 1_670_000_000_000_000, NOTE),
    ("leasehold:gate:used-at:leader", 1_699_000_000_000_000, NOTE),
    ("orders:1", 1_650_000_000_000_000, HOLDER),
    ("orders:2", 1_700_000_000_000_000, HOLDER),
    ("plain", 7, HOLDER),
];

/// Release 0.15.0 has restored a list with notes, and has saved it again. It has not noted the leader's later uses.
const SAVED_AGAIN_BY_0_15: &List = &[
    ("", 1_640_000_000_000_000, 0),
    ("leader", 1_600_000_000_000_000, HOLDER),
    ("leasehold:gate:used-at:leader", 1_660_000_000_000_000, NOTE),
    ("orders:1", 1_650_000_000_000_000, HOLDER),
    ("orders:2", 1_700_000_000_000_000, HOLDER),
    ("plain", 7, HOLDER),
];

fn restore(list: &List) -> Gate {
    Gate::from_marks(
        list.iter().map(|&(name, sequence, holder)| (name, Mark::new(sequence, holder.to_be_bytes()))),
    )
}

/// Adds enough marks that the gate looks for old ones.
fn fill(gate: &Gate) {
    for number in 0..10_000 {
        gate.admit(&token(&format!("new:{number}"), NEWEST + number, 1)).unwrap();
    }
}

#[test]
fn a_gate_that_0_15_has_saved_opens_whole() {
    for list in [OF_0_15, SAVED_AGAIN_BY_0_15] {
        let gate = Gate::from_marks(restore(list).marks());
        fill(&gate);
        for &(name, sequence, holder) in &OF_0_15[1..] {
            assert_eq!(gate.mark(name), Some(Mark::new(sequence, holder.to_be_bytes())), "{name}");
        }
        assert_eq!(gate.mark("leasehold:gate:used-at:leader"), None);
        let below_floor = gate.admit(&token("orders:0", 1_639_999_999_999_999, 1));
        assert!(matches!(below_floor, Err(FenceError::TooOld { .. })), "{below_floor:?}");
    }
}

#[test]
fn a_saved_gate_has_the_times_of_its_uses() {
    let gate = restore(OF_0_16);
    let marks = gate.marks();
    let mut saved: Vec<_> = marks
        .iter()
        .map(|(name, mark)| (&**name, mark.sequence(), u128::from_be_bytes(mark.holder())))
        .collect();
    saved.sort_unstable();
    assert_eq!(saved, OF_0_16);

    fill(&gate);
    let is_kept = ["leader", "orders:1", "orders:2", "plain"].map(|name| gate.mark(name).is_some());
    assert_eq!(is_kept, [true, false, true, true]);
}
