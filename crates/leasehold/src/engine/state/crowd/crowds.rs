//! Finds the crowd that a call belongs to.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tracing::warn;

use super::calls::Crowd;
use super::load::{Load, Weight};
use super::pressure::Unserved;
use super::shared_recheck::SharedRecheck;
use crate::backend::api::Share;
use crate::base::warning_limit::WarningLimit;
use crate::base::{Keys, Moment, panic};
use crate::engine::state::spec::Spec;
use crate::lease::{LeaseKind, claim_time};

/// The options that a delegate sends to the server, and that its calls must therefore share. The label is not among them,
/// because a claim replaces it. A claim cannot remove it, though.
#[derive(PartialEq, Eq, Hash)]
struct Terms {
    keys: Keys,
    share: Share,
    lease: Duration,
    claim_time: Duration,
    is_fixed: bool,
    max_waiters: u32,
    is_anonymous: bool,
}

impl Terms {
    fn of(spec: &Spec) -> Self {
        Self {
            keys: spec.keys.clone(),
            share: spec.share,
            lease: spec.lease,
            claim_time: claim_time(spec.uncapped_lease),
            is_fixed: spec.lease_kind == LeaseKind::Fixed,
            max_waiters: spec.max_waiters,
            is_anonymous: spec.holder_info.is_empty(),
        }
    }
}

pub(crate) fn have_same_terms(one: &Spec, other: &Spec) -> bool {
    Terms::of(one) == Terms::of(other)
}

/// A call that has ended without a hold.
#[derive(Clone, Copy)]
pub(crate) struct UnservedCall<'a> {
    pub(crate) spec: &'a Arc<Spec>,
    pub(crate) unserved: Unserved,
    pub(crate) weight: Weight,
    pub(crate) started: Moment,
}

/// Has an entry from the first costly call with some terms until their [pressure](super::pressure) has ended.
#[derive(Default)]
pub(crate) struct Crowds {
    by_terms: Mutex<HashMap<Terms, Arc<Crowd>>>,
    /// The entries that the delegate task has not seen yet.
    new: Mutex<Vec<Arc<Crowd>>>,
    added: Notify,
    /// By the address of the server.
    shared_rechecks: Mutex<HashMap<String, Arc<SharedRecheck>>>,
    load: Mutex<Load>,
    warnings: Mutex<WarningLimit>,
}

impl Crowds {
    fn get(&self, spec: &Spec) -> Option<Arc<Crowd>> {
        #[cfg(test)]
        if crate::base::overload_control::is_disabled() {
            return None;
        }
        let by_terms = self.by_terms.lock();
        // Every wait gets here, and most clients never have a crowd.
        if by_terms.is_empty() { None } else { by_terms.get(&Terms::of(spec)).cloned() }
    }

    /// Returns the crowd in which a new call waits, if there is one.
    pub(crate) fn find(&self, spec: &Spec) -> Option<Arc<Crowd>> {
        self.get(spec).filter(|crowd| crowd.state().is_hot())
    }

    pub(crate) fn note_served(&self, spec: &Spec) {
        if let Some(crowd) = self.get(spec) {
            crowd.state().note_served();
        }
    }

    /// Records a call that has ended without a hold, and warns if that makes its lock hot.
    pub(crate) fn note_unserved(&self, call: UnservedCall<'_>, overloaded_at: Option<Moment>, now: Moment) {
        let UnservedCall { spec, unserved, weight, started } = call;
        let load = self.load.lock().note_unserved(weight, started, overloaded_at, now);
        if !unserved.is_costly(load) || !self.add_pressure(spec, unserved, now) {
            return;
        }
        let Some(times) = self.warnings.lock().count(now) else { return };
        let message = if unserved.is_dropped() {
            "the lock is hot: most calls are dropped while they wait, as by a timeout, so they now wait in the client, \
             and clients take turns; set a `max_wait` that is shorter than that timeout"
        } else {
            "the lock is hot: most calls end without it, so they now wait in the client, and clients take turns"
        };
        // A destructor may be calling this, and a `tracing` subscriber may panic.
        panic::contain("drop", || warn!(lock = spec.keys.name(), times, "{message}"));
    }

    /// Returns `true` if the pressure has become high.
    fn add_pressure(&self, spec: &Arc<Spec>, unserved: Unserved, now: Moment) -> bool {
        let mut added = None;
        let add = || Arc::clone(added.insert(Arc::new(Crowd::new(spec.clone(), now))));
        let crowd = self.by_terms.lock().entry(Terms::of(spec)).or_insert_with(add).clone();
        let has_become_high = crowd.state().note_unserved(unserved, now);
        if let Some(crowd) = added {
            self.new.lock().push(crowd);
            self.added.notify_one();
        }
        has_become_high
    }

    /// Waits for new entries. The caller must [`remove`](Self::remove) each when it has ended.
    pub(crate) async fn take_new(&self) -> Vec<Arc<Crowd>> {
        self.added.notified().await;
        std::mem::take(&mut self.new.lock())
    }

    pub(crate) fn remove(&self, spec: &Spec) {
        let mut by_terms = self.by_terms.lock();
        by_terms.remove(&Terms::of(spec));
        if by_terms.is_empty() {
            // Servers can be replaced, so their addresses would accumulate.
            self.shared_rechecks.lock().clear();
        }
    }

    pub(crate) fn shared_recheck(&self, server: String) -> Arc<SharedRecheck> {
        self.shared_rechecks.lock().entry(server).or_default().clone()
    }
}
