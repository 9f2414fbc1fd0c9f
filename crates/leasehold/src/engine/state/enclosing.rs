//! The work that the current thread is running or polling, as far as the engine needs to know it.

use std::cell::RefCell;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::mem::{self, ManuallyDrop};
use std::sync::Arc;

use uuid::Uuid;

use super::lifecycle::Work;
use super::record::Record;
use super::stop::Stop;
use crate::base::Keys;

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
    /// The innermost call is a [checkpoint](CallStart).
    is_checkpoint: bool,
    /// Hashes of the names of the four innermost semaphores whose work is running in this task.
    semaphores: [u32; 4],
}

/// The requests to stop that the enclosing work had itself seen when a call was first polled.
///
/// If there are any, the call is a *checkpoint*, and does not inherit them. So is each call in the work of a checkpoint.
#[derive(Clone)]
pub(crate) struct CallStart(Box<[Arc<Stop>]>);

impl CallStart {
    pub(crate) fn now() -> Self {
        Self(
            CURRENT
                .with_borrow(|current| current.stops.iter().filter(|stop| stop.is_seen()).cloned().collect()),
        )
    }

    pub(crate) fn is_checkpoint_in(&self, enclosing: &EnclosingWork) -> bool {
        enclosing.is_checkpoint || !self.0.is_empty()
    }

    /// Returns those of `stops` that the work had not seen.
    pub(crate) fn unseen(&self, stops: &[Arc<Stop>]) -> Vec<Arc<Stop>> {
        stops.iter().filter(|stop| !self.0.iter().any(|seen| Arc::ptr_eq(seen, stop))).cloned().collect()
    }
}

impl EnclosingWork {
    pub(crate) const fn empty() -> Self {
        Self { works: Vec::new(), stops: Vec::new(), is_checkpoint: false, semaphores: [0; 4] }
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

    /// Records that the current work has seen a request to `record`. A call that has re-entered that hold may have used the
    /// `Held` of the enclosing work for this.
    pub(crate) fn note_sighting(record: &Record) {
        CURRENT.with_borrow(|current| {
            for stop in &current.stops {
                stop.note_sighting_through(record.stop());
            }
        });
    }

    /// Makes the innermost call one that is a part of `work`, and whose holds have `stops`.
    pub(crate) fn enter_call(&mut self, work: Arc<Work>, stops: Vec<Arc<Stop>>, is_checkpoint: bool) {
        self.set_work(work);
        self.stops = stops;
        self.is_checkpoint = is_checkpoint;
    }

    /// Adds a scope that the user has opened for a hold.
    pub(crate) fn add_scope(&mut self, record: &Record, stop: &Arc<Stop>) {
        self.stops.push(stop.clone());
        self.join_work_under(record);
    }

    /// Adds `keys` if they are those of a semaphore.
    pub(crate) fn add_semaphore(&mut self, keys: &Keys) {
        if let Some(hash) = hash_of_semaphore(keys) {
            self.semaphores.rotate_right(1);
            self.semaphores[0] = hash;
        }
    }

    pub(crate) fn clear_semaphores(&mut self) {
        self.semaphores = [0; 4];
    }

    /// Returns `true` if the current thread is running or polling work that has a permit of the semaphore `keys`.
    pub(crate) fn has_permit_of(keys: &Keys) -> bool {
        hash_of_semaphore(keys)
            .is_some_and(|hash| CURRENT.with_borrow(|current| current.semaphores.contains(&hash)))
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

/// A collision only causes a spurious warning.
fn hash_of_semaphore(keys: &Keys) -> Option<u32> {
    keys.kind()
        .has_permits()
        .then(|| (BuildHasherDefault::<DefaultHasher>::default().hash_one(keys.name()) >> 32) as u32)
}
