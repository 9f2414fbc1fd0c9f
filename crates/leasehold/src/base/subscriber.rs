//! Passes the caller's `tracing` subscriber to another task or thread.

use futures_util::future::Either;
use tracing::Dispatch;
use tracing::dispatcher::{self, DefaultGuard};
use tracing::instrument::WithSubscriber as _;
use tracing::subscriber::NoSubscriber;

/// The subscriber that was current at some point, if there was one.
///
/// "No subscriber" must never be set as a default. It would hide a global subscriber that is installed later. Setting any
/// default also stops `tracing` from passing events to the `log` crate, in the whole process.
#[derive(Clone)]
pub(crate) struct Subscriber(Option<Dispatch>);

impl Subscriber {
    pub(crate) fn current() -> Self {
        Self(dispatcher::get_default(|current| (!current.is::<NoSubscriber>()).then(|| current.clone())))
    }

    /// Makes this the thread's subscriber, until the guard is dropped.
    pub(crate) fn set_default(&self) -> Option<DefaultGuard> {
        self.0.as_ref().map(dispatcher::set_default)
    }

    /// Makes this the subscriber whenever `task` is polled.
    pub(crate) fn around<F: Future>(self, task: F) -> impl Future<Output = F::Output> {
        match self.0 {
            Some(subscriber) => Either::Left(task.with_subscriber(subscriber)),
            None => Either::Right(task),
        }
    }
}
