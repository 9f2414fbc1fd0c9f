//! The free numbers of a set of numbered permits.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::base::Moment;

/// How long the order of the numbers is kept after the last hold, as on a server.
const RETENTION: Duration = Duration::from_hours(24);

#[derive(Default)]
pub(super) struct Numbers {
    /// The lowest number that has never been used.
    next: u16,
    /// The other free numbers, by when they became free. The middle value keeps their order while time is paused.
    free: BTreeSet<(Moment, u64, u16)>,
    times_freed: u64,
}

impl Numbers {
    pub(super) fn is_unused(&self) -> bool {
        self.next == 0
    }

    pub(super) fn has_free(&self, size: u64) -> bool {
        u64::from(self.next) < size || self.free.iter().any(|(.., number)| u64::from(*number) < size)
    }

    /// Takes the number below `size` that has been free longest.
    pub(super) fn take(&mut self, size: u64) -> Option<u16> {
        if u64::from(self.next) < size {
            self.next += 1;
            return Some(self.next - 1);
        }
        let oldest = *self.free.iter().find(|(.., number)| u64::from(*number) < size)?;
        self.free.take(&oldest).map(|(.., number)| number)
    }

    /// Frees the number of a hold, if it has one.
    pub(super) fn free(&mut self, number: Option<u16>, at: Moment) {
        self.times_freed += 1;
        self.free.extend(number.map(|number| (at, self.times_freed, number)));
    }

    /// Forgets the order if all numbers have been free for a long time.
    pub(super) fn expire(&mut self, now: Moment) {
        if self.free.len() == usize::from(self.next)
            && self.free.last().is_some_and(|(at, ..)| *at + RETENTION <= now)
        {
            *self = Self::default();
        }
    }
}
