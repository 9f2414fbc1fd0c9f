//! The warnings that a client has logged, for any of its servers.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use crate::base::warning_limit::WarningLimit;

#[derive(Default)]
pub(crate) struct Warnings {
    pub(super) eviction: AtomicBool,
    pub(super) garnet: AtomicBool,
    pub(super) active_active: AtomicBool,
    pub(super) tracking_refused: AtomicBool,
    pub(super) tracking_overloaded: AtomicBool,
    pub(super) wait_refused: AtomicBool,
    pub(super) costly_replicas: AtomicBool,
    pub(super) shifted_replies: Mutex<WarningLimit>,
}

/// Marks a warning as logged, and returns `true` the first time.
pub(super) fn is_new(warning: &AtomicBool) -> bool {
    !warning.swap(true, Ordering::Relaxed)
}
