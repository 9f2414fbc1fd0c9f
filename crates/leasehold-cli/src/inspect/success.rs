//! The success that closed a slot, as printed by `run`, `show` and `jobs`.

use std::time::Duration;

use serde::Serialize;

use super::holder::{describe, millis};
use crate::text::{format_duration, timestamp};

/// The JSON output for a success.
#[derive(Debug, Serialize)]
pub(crate) struct Success {
    /// The name of the slot, or `None` for a period.
    slot: Option<String>,
    period_start: Option<String>,
    period_end: Option<String>,
    finished: String,
    age_ms: u64,
    held_ms: Option<u64>,
    owner: String,
    label: Option<String>,
    host: Option<String>,
    process: Option<u32>,
    pub(crate) token: u64,
    attempt: u32,
}

impl Success {
    pub(crate) fn new(success: &leasehold::Success) -> Self {
        let holder = success.holder();
        let period = success.period();
        Self {
            slot: success.slot_name(),
            period_start: period.as_ref().map(|period| timestamp(period.start)),
            period_end: period.map(|period| timestamp(period.end)),
            finished: timestamp(success.finished_at()),
            age_ms: millis(success.age()),
            held_ms: holder.held_for().map(millis),
            owner: holder.owner().to_owned(),
            label: holder.label().map(str::to_owned),
            host: holder.host().map(str::to_owned),
            process: holder.process(),
            token: success.token(),
            attempt: success.attempt(),
        }
    }

    pub(crate) fn who(&self) -> String {
        describe(&self.owner, self.label.as_deref(), self.host.as_deref(), self.process)
    }

    pub(crate) fn when(&self) -> String {
        format!("{}, {} ago", self.finished, format_duration(Duration::from_millis(self.age_ms)))
    }

    /// Returns the slot's name, or the start and end of the period.
    pub(crate) fn slot(&self) -> String {
        match (&self.period_start, &self.period_end) {
            (Some(start), Some(end)) => format!("{start} to {end}"),
            _ => self.slot.clone().unwrap_or_else(|| "-".to_owned()),
        }
    }
}
