//! Tests of the waitlist, without a clock or a backend.

mod invariants;
mod orders;
mod pending;
mod waiters;

use std::sync::Arc;
use std::time::Duration;

use super::*;
use crate::base::{Kind, Moment, OwnerId};
use crate::engine::state::tests::{at, keys, spec};

fn pending(name: &str) -> PendingAcquire {
    PendingAcquire::new(Arc::new(spec(name)))
}

fn owner(count: u64) -> OwnerId {
    OwnerId { client: uuid::Uuid::nil(), count }
}
