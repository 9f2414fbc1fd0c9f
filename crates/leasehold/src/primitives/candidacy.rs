//! Keeps an election's loop campaigning through short terms, and errors of its work or of the server.

use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tracing::{error, info, warn};

use super::lock::Lock;
use crate::base::Moment;
use crate::base::alert::log_or_print;
use crate::engine::{IfAbandoned, RunningCall};
use crate::guard::{Held, Leadership};
use crate::types::{Error, ErrorKind};

/// The pause after an error of the work, which lets another candidate lead and limits how often the error is logged.
const PAUSE_AFTER_ERROR: Duration = Duration::from_secs(5);

pub(crate) struct Candidacy {
    /// The handle to campaign with. It reports when the candidate has joined the queue.
    pub(super) lock: Lock,
    contact: Arc<Contact>,
    /// When the latest term began.
    elected: Option<Moment>,
    /// The number of short terms and errors since the last long term.
    retries: u32,
    last_term: TermEnd,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum TermEnd {
    /// The work was stopped or dropped, or there has been no term.
    Interrupted,
    Failed,
    Finished,
}

#[derive(Default)]
struct Contact {
    has_worked: AtomicBool,
    is_interrupted: AtomicBool,
}

impl Contact {
    fn note_reply(&self, election: &str) {
        self.has_worked.store(true, Relaxed);
        if self.is_interrupted.swap(false, Relaxed) {
            info!(election, "the campaign has recovered");
        }
    }
}

impl Candidacy {
    pub(crate) fn new(lock: &Lock) -> Result<Self, Error> {
        lock.ensure_not_closing()?;
        let contact = Arc::<Contact>::default();
        let shared = contact.clone();
        let name = lock.name().to_owned();
        let lock = lock.for_work().also_on_wait(move |_| shared.note_reply(&name));
        Ok(Self { lock, contact, elected: None, retries: 0, last_term: TermEnd::Interrupted })
    }

    /// Takes the result that the work has returned. The leader must not have resigned yet.
    pub(crate) fn note_result(&mut self, held: &Held, call: &RunningCall, result: Result<(), impl Display>) {
        let election = self.lock.name();
        // Only blocking work can return after a loss.
        let was_interrupted = call.stop_error().is_some() || !held.is_held();
        let Err(error) = result else {
            self.last_term = if was_interrupted { TermEnd::Interrupted } else { TermEnd::Finished };
            return;
        };
        // The work's tasks must not continue beside the next leader.
        held.record.abandon_work(IfAbandoned::Release);
        // The alternate form of an `anyhow::Error` includes its causes.
        let error = format!("{error:#}");
        if was_interrupted {
            return info!(election, error, "the leader's work has stopped");
        }
        self.last_term = TermEnd::Failed;
        let name = election.escape_debug();
        let message =
            format!("the leader of {name} failed, and campaigns again in {PAUSE_AFTER_ERROR:?}: {error:?}");
        log_or_print(&message, |message| error!(election, "{}", message()));
    }

    pub(super) fn has_finished(&self) -> bool {
        self.last_term == TermEnd::Finished
    }

    /// Sleeps before each campaign except the first.
    pub(super) async fn back_off(&mut self) {
        let context = &self.lock.driver.context;
        if self.elected.take().is_some_and(|elected| context.now().since(elected) > self.lock.spec.lease) {
            self.retries = 0;
        }
        if std::mem::replace(&mut self.last_term, TermEnd::Interrupted) == TermEnd::Failed {
            tokio::time::sleep(PAUSE_AFTER_ERROR).await;
        } else if self.contact.has_worked.load(Relaxed) {
            context.back_off(self.retries).await;
            self.retries = self.retries.saturating_add(1);
        }
    }

    /// Takes the result of a campaign, and returns `true` if the loop should repeat it.
    pub(super) fn must_retry(&mut self, result: &Result<Leadership, Error>) -> bool {
        let Err(error) = result else {
            self.contact.note_reply(self.lock.name());
            self.elected = Some(self.lock.driver.context.now());
            return false;
        };
        // A full server shows that the configuration works. Ending the loop would keep a new instance from starting.
        if error.kind() == ErrorKind::ServerFull && self.lock.patience.max_wait().is_none() {
            self.contact.has_worked.store(true, Relaxed);
        }
        let retries = self.contact.has_worked.load(Relaxed)
            && !matches!(error.kind(), ErrorKind::Busy | ErrorKind::Closed);
        if retries && !self.contact.is_interrupted.swap(true, Relaxed) {
            warn!(election = self.lock.name(), "the campaign is interrupted; retrying: {error}");
        }
        retries
    }
}
