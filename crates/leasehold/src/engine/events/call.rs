//! A call that runs work, as closing and requests to stop see it.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use tokio_util::task::task_tracker::TaskTrackerToken;

use super::work;
use crate::engine::context::Context;
use crate::engine::state::{EnclosingWork, NestedStops, Record, Stop, Work, WorkKind};
use crate::types::{Error, ErrorKind};

/// Makes a closing client wait, and keep the call's holds for as long as [`Work::continues_in`] says.
///
/// It must last from before an attempt starts until after the release. Otherwise closing could use an attempt whose work
/// never runs, or report finished work as lost.
#[must_use]
pub(crate) struct RunningCall {
    context: Arc<Context>,
    work: Arc<Work>,
    holds: Vec<CallHold>,
    /// What the call's own work runs in.
    inner: EnclosingWork,
    /// The enclosing holds whose requests the call inherits.
    outer_stops: Vec<Arc<Stop>>,
    /// The call's end of those links.
    _nested_stops: Option<NestedStops>,
    _token: TaskTrackerToken,
}

struct CallHold {
    record: Arc<Record>,
    /// A re-entered hold has the sightings of other calls too.
    earlier_sightings: u64,
}

impl RunningCall {
    /// Begins a call that runs its work in the caller's task or thread.
    pub(crate) fn begin(context: &Arc<Context>, records: Vec<Arc<Record>>, kind: WorkKind) -> Self {
        let enclosing = EnclosingWork::current();
        // A loop does not end at an inherited request, which would therefore stop each of its later terms or runs.
        if matches!(kind, WorkKind::Leader | WorkKind::Scheduled) {
            let work = Work::new(context.client_id, kind, stops_of(&records));
            return Self::new(context, records, Arc::new(work), enclosing, Vec::new());
        }
        let work = enclosing.work_of(context.client_id).cloned();
        let work = work.unwrap_or_else(|| Arc::new(Work::new(context.client_id, kind, stops_of(&records))));
        let outer_stops = enclosing.innermost_stops().to_vec();
        Self::new(context, records, work, enclosing, outer_stops)
    }

    /// Begins the call of a spawned task, which inherits the requests of only the holds whose loss drops it.
    pub(crate) fn begin_spawned<'a>(
        context: &Arc<Context>,
        records: Vec<Arc<Record>>,
        dropped_with: impl Iterator<Item = &'a Arc<Record>>,
    ) -> Self {
        let enclosing = EnclosingWork::current();
        let saves_checkpoint = enclosing.innermost_stops().iter().any(|stop| stop.is_winding_down());
        let (stops, outer_stops) = if saves_checkpoint {
            (Vec::new(), Vec::new())
        } else {
            (stops_of(&records), dropped_with.map(|record| record.stop().clone()).collect())
        };
        let work = Work::new(context.client_id, WorkKind::Spawned, stops);
        Self::new(context, records, Arc::new(work), enclosing, outer_stops)
    }

    /// Keeps a hold of the caller's scope for a spawned task, without asking it to stop.
    pub(crate) fn keep_for_spawned(context: &Arc<Context>, record: Arc<Record>) -> Self {
        let work = Work::new(context.client_id, WorkKind::Spawned, Vec::new());
        Self::new(context, vec![record], Arc::new(work), EnclosingWork::empty(), Vec::new())
    }

    /// Keeps a hold for the enclosing work. Returns `None` outside work.
    pub(crate) fn keep_for_enclosing(context: &Arc<Context>, record: &Arc<Record>) -> Option<Self> {
        let work = EnclosingWork::current_of(context.client_id)?;
        Some(Self::new(context, vec![record.clone()], work, EnclosingWork::empty(), Vec::new()))
    }

    fn new(
        context: &Arc<Context>,
        records: Vec<Arc<Record>>,
        work: Arc<Work>,
        mut enclosing: EnclosingWork,
        outer_stops: Vec<Arc<Stop>>,
    ) -> Self {
        // A re-entered hold inherits nothing, or the request would also reach the code that has its other guards.
        let unshared = records.iter().filter(|record| record.guards() == 1);
        let nested_stops: Option<NestedStops> =
            (!outer_stops.is_empty()).then(|| unshared.map(|record| record.stop().clone()).collect());
        if let Some(nested) = &nested_stops {
            for outer in &outer_stops {
                outer.add_nested(nested);
            }
        }
        enclosing.enter_call(work.clone(), stops_of(&records));

        work.begin_call();
        if work.is_asked_later() {
            context.calls_asked_later.fetch_add(1, SeqCst);
        }
        let hold = |record: Arc<Record>| {
            record.usage().begin_call(work.clone());
            CallHold { earlier_sightings: record.stop().sightings(), record }
        };
        let call = Self {
            context: context.clone(),
            holds: records.into_iter().map(hold).collect(),
            work,
            inner: enclosing,
            outer_stops,
            _nested_stops: nested_stops,
            _token: context.calls.token(),
        };
        // The client may have reviewed these holds before they had this call.
        if context.is_closing() {
            call.holds.iter().for_each(|hold| work::review_hold(context, &hold.record));
        }
        call
    }

    /// Lets the call's work use the client of another hold for as long as that client keeps the hold for it.
    pub(crate) fn join_work_under(&mut self, record: &Record) {
        self.inner.join_work_under(record);
    }

    /// Returns what the call's work runs in.
    pub(crate) fn inner(&self) -> EnclosingWork {
        self.inner.clone()
    }

    /// Returns `true` if the work has seen a request to stop, and so may have returned early.
    pub(crate) fn is_stopped(&self) -> bool {
        self.holds.iter().any(|hold| hold.record.stop().sightings() > hold.earlier_sightings)
    }

    fn operator_reason(&self) -> Option<&str> {
        self.holds.iter().find_map(|hold| hold.record.stop().operator_reason())
    }

    /// Returns the error for work that may have returned early because of a request to stop.
    pub(crate) fn stop_error(&self) -> Option<Error> {
        self.is_stopped().then(|| match self.operator_reason() {
            None => {
                Error::new(ErrorKind::Closed, "the work was asked to stop, because the client is closing")
            }
            Some("") => Error::new(ErrorKind::Stopped, "the work was asked to stop"),
            Some(reason) => Error::new(ErrorKind::Stopped, format!("the work was asked to stop: {reason:?}")),
        })
    }

    /// Returns `true` if work that has returned has stopped because of closing alone.
    #[cfg(feature = "schedule")]
    pub(crate) fn has_stopped_for_closing(&self) -> bool {
        self.is_stopped() && self.operator_reason().is_none()
    }
}

impl Drop for RunningCall {
    fn drop(&mut self) {
        if !self.outer_stops.is_empty() && self.is_stopped() {
            self.outer_stops.iter().for_each(|outer| outer.note_stopped_call());
        }
        self.work.end_call();
        if self.work.is_asked_later() {
            self.context.calls_asked_later.fetch_sub(1, SeqCst);
        }
        for hold in &self.holds {
            work::end_call(&self.context, &hold.record, &self.work);
        }
    }
}

fn stops_of(records: &[Arc<Record>]) -> Vec<Arc<Stop>> {
    records.iter().map(|record| record.stop().clone()).collect()
}

/// Tells the enclosing work that the spawned work for which it has waited has stopped at a request.
pub(crate) fn note_stopped_spawned_call() {
    EnclosingWork::current().innermost_stops().iter().for_each(|stop| stop.note_stopped_call());
}
