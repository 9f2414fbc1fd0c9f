//! The work that the current thread is running or polling, as far as closing and requests to stop need to know it.

use std::cell::RefCell;
use std::mem::{self, ManuallyDrop};
use std::sync::Arc;

use uuid::Uuid;

use super::lifecycle::Work;
use super::record::Record;
use super::stop::Stop;

thread_local! {
    /// `guard/scope` sets this together with its own value, which explains why it has no destructor.
    static CURRENT: RefCell<ManuallyDrop<EnclosingWork>> = const { RefCell::new(ManuallyDrop::new(EnclosingWork::empty())) };
}

#[derive(Clone)]
pub(crate) struct EnclosingWork {
    /// At most one for each client.
    works: Vec<Arc<Work>>,
    /// The requests to stop of the innermost work's holds, and of the scopes that it has opened.
    stops: Vec<Arc<Stop>>,
}

impl EnclosingWork {
    pub(crate) const fn empty() -> Self {
        Self { works: Vec::new(), stops: Vec::new() }
    }

    pub(crate) fn current() -> Self {
        CURRENT.with_borrow(|current| Self::clone(current))
    }

    pub(crate) fn swap_with_current(&mut self) {
        CURRENT.with_borrow_mut(|current| mem::swap(self, current));
    }

    /// Returns the running work of `client` that the current thread is a part of.
    pub(crate) fn current_of(client: Uuid) -> Option<Arc<Work>> {
        CURRENT.with_borrow(|current| current.work_of(client).cloned())
    }

    pub(crate) fn work_of(&self, client: Uuid) -> Option<&Arc<Work>> {
        self.works.iter().find(|work| work.client == client && work.is_running())
    }

    /// Returns the holds from which a new call inherits its requests to stop.
    pub(crate) fn innermost_stops(&self) -> &[Arc<Stop>] {
        &self.stops
    }

    /// Makes the innermost call one that is a part of `work`, and whose holds have `stops`.
    pub(crate) fn enter_call(&mut self, work: Arc<Work>, stops: Vec<Arc<Stop>>) {
        self.set_work(work);
        self.stops = stops;
    }

    /// Adds a scope that the user has opened for a hold.
    pub(crate) fn add_scope(&mut self, record: &Record) {
        self.stops.push(record.stop().clone());
        self.join_work_under(record);
    }

    /// Makes the thread a part of the work that relies on a hold, unless it belongs to other work of that client.
    pub(crate) fn join_work_under(&mut self, record: &Record) {
        if self.work_of(record.owner.client).is_none()
            && let Some(work) = record.relying_work().pop()
        {
            self.set_work(work);
        }
    }

    fn set_work(&mut self, work: Arc<Work>) {
        self.works.retain(|other| other.client != work.client);
        self.works.push(work);
    }
}
