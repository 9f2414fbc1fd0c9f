//! Waits for room in the server's window before a call sends a request.
//!
//! Only the first request of a call competes with new calls. To refuse a later one would waste what the server has
//! already done for the call, and so would refusing a lock that the work under another lock needs.

use std::cell::Cell;
use std::pin::Pin;

use futures_util::future::BoxFuture;
use tokio::task::futures::TaskLocalFuture;

use super::retry::time_of_attempts;
use crate::backend::api::{Admit, BackendError, BackendErrorKind, Priority};
use crate::base::{Arrival, Moment, metrics};
use crate::engine::context::Context;
use crate::engine::state::Spec;

tokio::task_local! {
    /// Set while the task runs a call that has several steps, or the work under a hold.
    static ENCLOSING: Cell<Enclosing>;
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Enclosing {
    /// No request of the enclosing call has been admitted.
    New,
    Admitted,
    /// One call is waiting with the priority of the enclosing work. Only one may at a time, or work that makes thousands
    /// of concurrent calls would starve the client's other calls.
    Lent,
}

/// Runs a call of several steps. Once the first is admitted, the others precede new calls.
///
/// The steps are boxed, so that their depth does not count towards the recursion limit of the user's crate.
pub(crate) fn as_one_call<T>(steps: BoxFuture<'_, T>) -> impl Future<Output = T> {
    ENCLOSING.scope(Cell::new(Enclosing::New), steps)
}

/// Runs the work under a hold, whose calls precede new ones.
///
/// It takes a reference, because each wrapper around the work counts towards the recursion limit of the user's crate.
pub(crate) fn as_work<F: Future>(work: Pin<&mut F>) -> TaskLocalFuture<Cell<Enclosing>, Pin<&mut F>> {
    ENCLOSING.scope(Cell::new(Enclosing::Admitted), work)
}

/// Returns `true` inside [`as_one_call`] if no step has sent a request.
pub(crate) fn is_call_unsent() -> bool {
    enclosing() == Some(Enclosing::New)
}

fn enclosing() -> Option<Enclosing> {
    ENCLOSING.try_with(Cell::get).ok()
}

/// Changes the state of the enclosing call or work, if there is one in the state `from`. Returns whether there was.
fn advance(from: Enclosing, to: Enclosing) -> bool {
    enclosing() == Some(from) && ENCLOSING.try_with(|state| state.set(to)).is_ok()
}

/// Admits the requests of one call.
pub(super) struct CallAdmission<'a> {
    context: &'a Context,
    spec: &'a Spec,
    /// A call that has to wait again after an outage keeps its position.
    arrival: Arrival,
    /// If no request is admitted after this is set, the metrics count the call as unsent.
    has_waited: bool,
    is_admitted: bool,
    /// The call does not wait for its lock and has no time limit, so it waits for room only until this time.
    gives_up_at: Moment,
}

impl<'a> CallAdmission<'a> {
    pub(super) fn new(context: &'a Context, spec: &'a Spec, now: Moment) -> Self {
        let arrival = Arrival::at(now);
        Self { context, spec, arrival, has_waited: false, is_admitted: false, gives_up_at: Moment::NEVER }
    }

    /// Limits the wait for room to the time that the call's attempts would take if the server did not reply.
    pub(super) fn limit_to_attempts(&mut self) {
        self.gives_up_at = self.arrival.at + time_of_attempts(self.context);
    }

    pub(super) fn is_admitted(&self) -> bool {
        self.is_admitted
    }

    /// Returns `true` if the call's next request precedes new calls.
    pub(super) fn is_continuation(&self) -> bool {
        self.is_admitted || enclosing() == Some(Enclosing::Admitted)
    }

    /// Records that the call begins to wait for the request of another. During an outage, it would have waited anyway.
    pub(super) fn begin_following(&mut self) {
        let timeout = self.context.settings.command_timeout;
        self.has_waited = self.context.backend.ready_to_acquire(&self.spec.keys, timeout).is_some();
    }

    /// Treats the request of the other call as this call's own.
    pub(super) fn end_following(&mut self, was_sent: bool) {
        self.has_waited = true;
        if was_sent {
            self.note_admitted();
        }
    }

    /// Waits for a connection during an outage, and for the end of the pause after a restart. Callers do this before they
    /// mark a request as in flight in the table, because a call that is cancelled after that must send a release, in case
    /// the request has reached the server.
    pub(super) async fn until_connected(&mut self) -> Result<(), BackendError> {
        let timeout = self.context.settings.command_timeout;
        let Some(reconnect) = self.context.backend.ready_to_acquire(&self.spec.keys, timeout) else {
            return Ok(());
        };
        self.has_waited = true;
        let started = self.context.now();
        reconnect.await.map_err(|error| self.describe_refusal(error))?;
        self.gives_up_at = self.gives_up_at + self.context.first_pause_since(&self.spec.keys, started);
        Ok(())
    }

    /// Returns `true` if the window has room, in which case the caller must send its request at once.
    pub(super) fn try_admit(&mut self) -> bool {
        let priority = if self.is_continuation() { Priority::Continuation } else { Priority::New };
        let has_room = self.context.backend.try_admit(&self.spec.keys, priority);
        if has_room {
            self.note_admitted();
        }
        has_room
    }

    /// Waits for a connection and for room, after which the caller must send its request at once.
    pub(super) async fn admit_when_connected(&mut self) -> Result<(), BackendError> {
        self.until_connected().await?;
        self.admit().await
    }

    /// Like [`admit_when_connected`](Self::admit_when_connected), for a request that only reads. It does not wait for the end
    /// of a pause.
    pub(super) async fn admit_read(&mut self) -> Result<(), BackendError> {
        let timeout = self.context.settings.command_timeout;
        if let Some(reconnect) = self.context.backend.ready(&self.spec.keys, timeout) {
            self.has_waited = true;
            reconnect.await?;
        }
        self.admit().await
    }

    async fn admit(&mut self) -> Result<(), BackendError> {
        if self.try_admit() { Ok(()) } else { Box::pin(self.wait_for_room()).await }
    }

    /// Waits for room, after [`try_admit`](Self::try_admit) has found none.
    pub(super) async fn wait_for_room(&mut self) -> Result<(), BackendError> {
        let Self { context, spec, arrival, .. } = *self;
        self.has_waited = true;
        let loan = (!self.is_admitted && advance(Enclosing::Admitted, Enclosing::Lent)).then(|| Loan);
        let priority =
            if self.is_admitted || loan.is_some() { Priority::Continuation } else { Priority::New };
        let may_give_up = !self.is_admitted && self.gives_up_at != Moment::NEVER;
        tokio::select! {
            biased;
            result = context.backend.admit(Admit { keys: &spec.keys, priority, arrival }) => {
                result.map_err(|error| self.describe_refusal(error))?;
            }
            () = context.clock.sleep_until(self.gives_up_at), if may_give_up => {
                return Err(BackendError::overloaded(&context.backend.address_of(&spec.keys)));
            }
        }
        self.note_admitted();
        Ok(())
    }

    /// A call that has already sent a request reports that the server is late, and not that it has sent nothing.
    fn describe_refusal(&self, error: BackendError) -> BackendError {
        if !self.is_admitted || error.kind != BackendErrorKind::TimedOut {
            return error;
        }
        let server = self.context.backend.address_of(&self.spec.keys);
        BackendError { may_have_run: false, ..BackendError::timed_out(&server) }
    }

    pub(super) fn note_admitted(&mut self) {
        self.is_admitted = true;
        advance(Enclosing::New, Enclosing::Admitted);
    }
}

impl Drop for CallAdmission<'_> {
    fn drop(&mut self) {
        if self.has_waited && !self.is_admitted {
            metrics::call_unsent(&self.spec.class);
        }
    }
}

/// Returns the priority to the enclosing work when it is dropped.
struct Loan;

impl Drop for Loan {
    fn drop(&mut self) {
        advance(Enclosing::Lent, Enclosing::Admitted);
    }
}
