//! Tests of the engine's data structures, without a clock or a backend.

mod collections;
mod record;
mod renewals;
mod watches;

use std::sync::Arc;
use std::time::Duration;

use super::table::OwnerState;
use super::*;
use crate::base::clock::Moment;
use crate::base::key::{Keys, Kind};
use crate::base::outcome::LostReason;
use crate::base::owner::OwnerId;

pub(super) fn at(ms: u64) -> Moment {
    Moment::from_micros(ms * 1_000)
}

pub(super) fn keys(name: &str) -> Keys {
    Keys::new("", name).unwrap()
}

pub(super) fn spec(name: &str) -> Spec {
    Spec::new(keys(name), Duration::from_secs(3), String::new())
}

/// Returns a hold with token 7 that was acquired at 0 ms and has its deadline at 2,600 ms.
fn record_with(spec: &Spec, count: u64) -> Record {
    Record::new(spec, OwnerId { client: uuid::Uuid::nil(), count }, 7, at(0), at(2_600)).unwrap()
}
