//! Counts a hold in the gauge `leasehold_long_holds`.
//!
//! A hold adds to the gauge and never sets it, so the holds of all clients in a process add up.

use std::time::Duration;

use super::record::Record;
use crate::base::{Class, Moment, metrics};
use crate::lease::LeaseKind;

/// The values of the label `over`, in ascending order.
const AGES: [(&str, Duration); 4] = [
    ("1m", Duration::from_secs(60)),
    ("10m", Duration::from_mins(10)),
    ("1h", Duration::from_hours(1)),
    ("1d", Duration::from_hours(24)),
];

/// For which of the [`AGES`] the gauge counts one hold.
#[derive(Default)]
pub(crate) struct CountedAges([bool; AGES.len()]);

impl CountedAges {
    /// Counts the hold for each age that it has passed, or for none if its length needs no attention.
    pub(crate) fn update(&mut self, record: &Record, lease_kind: LeaseKind, now: Moment) {
        let ends_by_itself = lease_kind == LeaseKind::Fixed || record.has_limit();
        let is_often_held_for_life = record.is_leadership() || record.number().is_some();
        if ends_by_itself || is_often_held_for_life {
            self.clear(&record.class);
        } else {
            self.set_age(&record.class, now.since(record.acquired_at));
        }
    }

    /// Subtracts what the hold has added.
    pub(super) fn clear(&mut self, class: &Class) {
        self.set_age(class, Duration::ZERO);
    }

    fn set_age(&mut self, class: &Class, age: Duration) {
        for (is_counted, (label, threshold)) in self.0.iter_mut().zip(&AGES) {
            let has_passed = age >= *threshold;
            if *is_counted != has_passed {
                *is_counted = has_passed;
                metrics::long_holds_changed(class, label, if has_passed { 1 } else { -1 });
            }
        }
    }
}
