//! The phases of closing, and what each means for running work. `engine/closing` moves a client through them.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;

use uuid::Uuid;

use super::stop::Stop;

/// How far a client has got with closing.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Lifecycle {
    #[default]
    Open,
    /// `close` has been called, and only work can still use the client.
    Draining,
    /// Scheduled and spawned work has had its time to finish, and is now asked to stop too.
    Stopping,
    /// All work has ended, or only spawned work may continue.
    Closed,
}

impl Lifecycle {
    /// Returns whether a call may use the client. `is_from_work` says whether work has made the call.
    pub(crate) fn admits(self, is_from_work: bool) -> bool {
        match self {
            Self::Open => true,
            Self::Draining | Self::Stopping => is_from_work,
            Self::Closed => false,
        }
    }
}

/// The kind of call that runs some work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WorkKind {
    /// `run` or `once`.
    Async,
    /// Their blocking forms.
    #[cfg_attr(not(feature = "blocking"), expect(dead_code, reason = "only that API has such calls"))]
    Blocking,
    /// One term of `Election::run`.
    Leader,
    /// One run of `Scheduler::run`.
    #[cfg_attr(not(feature = "schedule"), expect(dead_code, reason = "only that feature has schedulers"))]
    Scheduled,
    /// The task of `run_spawned`.
    Spawned,
}

/// The work of an outermost call, together with the calls nested in it. Closing treats them all alike.
#[derive(Debug)]
pub(crate) struct Work {
    pub(super) client: Uuid,
    kind: WorkKind,
    /// The holds that closing asks to stop. They pass the request on to the nested calls.
    stops: Vec<Arc<Stop>>,
    /// The number of its calls that are running.
    calls: AtomicUsize,
}

impl Work {
    pub(crate) fn new(client: Uuid, kind: WorkKind, stops: Vec<Arc<Stop>>) -> Self {
        Self { client, kind, stops, calls: AtomicUsize::new(0) }
    }

    pub(crate) fn begin_call(&self) {
        self.calls.fetch_add(1, SeqCst);
    }

    pub(crate) fn end_call(&self) {
        self.calls.fetch_sub(1, SeqCst);
    }

    pub(super) fn is_running(&self) -> bool {
        self.calls.load(SeqCst) > 0
    }

    /// Returns whether the work is running, and keeps its holds in the phase `lifecycle`.
    pub(crate) fn continues_in(&self, lifecycle: Lifecycle) -> bool {
        self.is_running()
            && match (self.kind, lifecycle) {
                (_, Lifecycle::Open) | (WorkKind::Spawned, _) => true,
                (_, Lifecycle::Closed) => false,
                _ => !self.lacks_check(),
            }
    }

    /// Returns `true` if closing does not wait for the work, because it does not check for a request. A leader or blocking work
    /// is often a loop that only the loss of its hold ends.
    pub(crate) fn lacks_check(&self) -> bool {
        matches!(self.kind, WorkKind::Blocking | WorkKind::Leader) && !self.stops.iter().any(Stop::is_checked)
    }

    /// Returns `true` if closing lets the work run for a while before it asks it to stop.
    pub(crate) fn is_asked_later(&self) -> bool {
        // An earlier request would cut short a request handler, or restart a job that is about to finish.
        matches!(self.kind, WorkKind::Scheduled | WorkKind::Spawned)
    }

    /// Asks the work to stop, if that is due in the phase `lifecycle`. This wakes its tasks, so no mutex may be locked.
    pub(crate) fn ask_to_stop_in(&self, lifecycle: Lifecycle) {
        let due_from = if self.is_asked_later() { Lifecycle::Stopping } else { Lifecycle::Draining };
        if lifecycle >= due_from && self.continues_in(lifecycle) {
            self.stops.iter().for_each(|stop| stop.request_for_closing());
        }
    }
}
