//! A call that runs work, as closing and requests to stop see it.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use tokio_util::task::task_tracker::TaskTrackerToken;

use super::work;
use crate::engine::context::Context;
use crate::engine::state::{CallStart, EnclosingWork, Record, Stop, Work, WorkKind};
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
    links: Links,
    _token: TaskTrackerToken,
}

/// A hold, and the node through which the guard of a new call receives requests to stop.
pub(crate) type HoldView = (Arc<Record>, Arc<Stop>);

struct CallHold {
    record: Arc<Record>,
    /// The call's own node, if it has re-entered the hold.
    reentry: Option<Arc<Stop>>,
    /// A re-entered hold has the sightings of other calls too.
    earlier_sightings: u64,
}

impl CallHold {
    fn new(record: Arc<Record>, reentry: Option<Arc<Stop>>) -> Self {
        Self { earlier_sightings: record.stop().sightings(), record, reentry }
    }

    fn stop(&self) -> &Arc<Stop> {
        self.reentry.as_ref().unwrap_or_else(|| self.record.stop())
    }
}

/// A call's place in the tree of requests to stop.
#[derive(Default)]
struct Links {
    /// The nodes of the enclosing work whose requests the call inherits.
    parents: Vec<Arc<Stop>>,
    /// The child of those nodes, and the parent of the call's own. Only the call owns it, so the links end with the call.
    node: Option<Arc<Stop>>,
    is_checkpoint: bool,
}

impl Links {
    fn new(parents: Vec<Arc<Stop>>, is_checkpoint: bool) -> Self {
        let node = (!parents.is_empty()).then(Arc::default);
        if let Some(node) = &node {
            for parent in &parents {
                parent.add_child(node);
            }
        }
        Self { parents, node, is_checkpoint }
    }

    fn add_child(&self, stop: &Arc<Stop>) {
        if let Some(node) = &self.node {
            node.add_child(stop);
        }
    }

    /// Links a hold of the call. Also returns the node that closing asks to stop if the call is outermost.
    fn add_hold(&self, (record, view): HoldView) -> (CallHold, Arc<Stop>) {
        if record.guards() == 1 && Arc::ptr_eq(record.stop(), &view) {
            self.add_child(&view);
            return (CallHold::new(record, None), view);
        }
        // The code that has the hold's other guards must not get this call's requests, or count as having seen them.
        let own = Stop::for_reentry(record.stop());
        let asked = if self.is_checkpoint && view.is_requested() {
            self.add_child(&own);
            own.clone()
        } else {
            view.add_child(&own);
            view
        };
        (CallHold::new(record, Some(own)), asked)
    }
}

impl RunningCall {
    /// Begins a call that runs its work in the caller's task or thread.
    pub(crate) fn begin(
        context: &Arc<Context>,
        views: impl Iterator<Item = HoldView>,
        kind: WorkKind,
        start: &CallStart,
    ) -> Self {
        let enclosing = EnclosingWork::current();
        // A loop does not end at an inherited request, which would therefore stop each of its later terms or runs.
        let is_loop = matches!(kind, WorkKind::Leader | WorkKind::Scheduled);
        let links = if is_loop {
            Links::default()
        } else {
            Links::new(start.unseen(enclosing.innermost_stops()), start.is_checkpoint_in(&enclosing))
        };
        let (holds, asked): (Vec<_>, _) = views.map(|view| links.add_hold(view)).unzip();
        let work = enclosing.work_of(context.client_id).filter(|_| !is_loop).cloned();
        let work = work.unwrap_or_else(|| new_work(context, kind, asked));
        Self::new(context, holds, work, enclosing, links)
    }

    /// Begins the call of a spawned task, which inherits the requests of only the holds whose loss drops it.
    pub(crate) fn begin_spawned(
        context: &Arc<Context>,
        views: impl Iterator<Item = HoldView>,
        mut dropped_with: Vec<Arc<Stop>>,
        start: &CallStart,
    ) -> Self {
        let mut enclosing = EnclosingWork::current();
        enclosing.clear_semaphores();
        let is_checkpoint = start.is_checkpoint_in(&enclosing);
        dropped_with.retain(|stop| !(is_checkpoint && stop.is_requested()));
        let links = Links::new(dropped_with, is_checkpoint);
        let (holds, asked): (Vec<_>, _) = views.map(|view| links.add_hold(view)).unzip();
        let work = new_work(context, WorkKind::Spawned, if is_checkpoint { Vec::new() } else { asked });
        Self::new(context, holds, work, enclosing, links)
    }

    /// Keeps a hold of the caller's scope for a spawned task, without asking it to stop.
    pub(crate) fn keep_for_spawned(context: &Arc<Context>, record: &Arc<Record>) -> Self {
        Self::keep(context, record, new_work(context, WorkKind::Spawned, Vec::new()))
    }

    /// Keeps a hold for the enclosing work. Returns `None` outside work.
    pub(crate) fn keep_for_enclosing(context: &Arc<Context>, record: &Arc<Record>) -> Option<Self> {
        Some(Self::keep(context, record, EnclosingWork::current_of(context.client_id)?))
    }

    fn keep(context: &Arc<Context>, record: &Arc<Record>, work: Arc<Work>) -> Self {
        let holds = vec![CallHold::new(record.clone(), None)];
        Self::new(context, holds, work, EnclosingWork::empty(), Links::default())
    }

    fn new(
        context: &Arc<Context>,
        holds: Vec<CallHold>,
        work: Arc<Work>,
        mut inner: EnclosingWork,
        links: Links,
    ) -> Self {
        inner.enter_call(
            work.clone(),
            holds.iter().map(CallHold::stop).cloned().collect(),
            links.is_checkpoint,
        );
        work.begin_call();
        if work.is_asked_later() {
            context.calls_asked_later.fetch_add(1, SeqCst);
        }
        for CallHold { record, .. } in &holds {
            inner.add_semaphore(&record.keys);
            record.usage().begin_call(work.clone());
        }
        let call =
            Self { context: context.clone(), work, holds, inner, links, _token: context.calls.token() };
        // The client may have reviewed these holds before they had this call.
        if context.is_closing() {
            call.holds.iter().for_each(|hold| work::review_hold(context, &hold.record));
        }
        call
    }

    /// Returns the call's own node for each of its holds, or `None` where it uses that of the hold.
    pub(crate) fn reentry_stops(&self) -> impl Iterator<Item = Option<Arc<Stop>>> {
        self.holds.iter().map(|hold| hold.reentry.clone())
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
        self.holds
            .iter()
            .find_map(|hold| hold.stop().operator_reason().or(hold.record.stop().operator_reason()))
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
        if !self.links.parents.is_empty() && self.is_stopped() {
            self.links.parents.iter().for_each(|parent| parent.note_stopped_call());
        }
        let has_checked = self.context.is_closing() && self.holds.iter().any(|hold| hold.stop().is_checked());
        let is_linked = |hold: &&CallHold| self.links.node.is_some() || hold.reentry.is_some();
        self.holds.iter().filter(is_linked).for_each(|hold| hold.stop().end_call());
        self.work.end_call();
        if self.work.is_asked_later() {
            self.context.calls_asked_later.fetch_sub(1, SeqCst);
        }
        for hold in &self.holds {
            work::end_call(&self.context, &hold.record, &self.work);
        }
        // The work has relied on this call's check, so its other holds must end now.
        if has_checked && self.work.lacks_check() {
            work::review_holds(&self.context);
        }
    }
}

fn new_work(context: &Context, kind: WorkKind, asked: Vec<Arc<Stop>>) -> Arc<Work> {
    Arc::new(Work::new(context.client_id, kind, asked))
}

/// Tells the enclosing work that the spawned work for which it has waited has stopped at a request.
pub(crate) fn note_stopped_spawned_call() {
    EnclosingWork::current().innermost_stops().iter().for_each(|stop| stop.note_stopped_call());
}
