//! What the figures share: a machine that is divided between server and clients, the floor that each figure
//! is measured beside, and the sheet that its rows and plots go to.
//!
//! A figure and its floor take turns in one run, so that a machine that speeds up or slows down does so
//! for both. Read the ratios; the machine's own speed drops out of them.

mod counts;
mod floor;
mod machine;
mod ratio;
mod sheet;
mod turns;

pub(crate) use counts::{Counts, counted, info};
pub(crate) use floor::{Call, Canned, bare, plainest, recorded, subscriber};
pub(crate) use machine::{apart, described, load, resident_kib, server};
pub(crate) use ratio::{Ratio, Spread, median};
pub(crate) use sheet::{Bound, Plot, Row, Scale, Series, Shape, Sheet};
pub(crate) use turns::{gaps, longest_over_fair, waits};

/// Whatever stops a figure.
pub(crate) type Failure = Box<dyn std::error::Error + Send + Sync>;
