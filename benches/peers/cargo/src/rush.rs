//! The arguments and the reply of the `rush` command.

use std::iter::Sum;
use std::time::Duration;

#[derive(Clone, Copy)]
pub(crate) struct Rush {
    pub(crate) tasks: u32,
    pub(crate) hold: Duration,
    pub(crate) limit: Duration,
    pub(crate) from: u64,
    pub(crate) until: u64,
}

/// How many calls ended in each way.
#[derive(Clone, Copy, Default)]
pub(crate) struct Tally {
    pub(crate) holds: u32,
    pub(crate) busy: u32,
    pub(crate) errors: u32,
}

impl Sum for Tally {
    fn sum<I: Iterator<Item = Self>>(tallies: I) -> Self {
        tallies.fold(Self::default(), |sum, tally| Self {
            holds: sum.holds + tally.holds,
            busy: sum.busy + tally.busy,
            errors: sum.errors + tally.errors,
        })
    }
}
