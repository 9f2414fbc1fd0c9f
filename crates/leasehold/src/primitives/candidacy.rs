//! Keeps an election's loop campaigning through short terms and errors of the server.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use tracing::{info, warn};

use super::lock::Lock;
use crate::base::Moment;
use crate::guard::Leadership;
use crate::types::{Error, ErrorKind};

pub(crate) struct Candidacy {
    /// The handle to campaign with. It reports when the candidate has joined the queue.
    pub(super) lock: Lock,
    contact: Arc<Contact>,
    /// When the latest term began.
    elected: Option<Moment>,
    /// The number of short terms and errors since the last long term.
    retries: u32,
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
    pub(crate) fn new(lock: &Lock) -> Self {
        let contact = Arc::<Contact>::default();
        let shared = contact.clone();
        let name = lock.name().to_owned();
        let on_wait = lock.on_wait.clone();
        let lock = lock.for_work().on_wait(move |busy| {
            shared.note_reply(&name);
            if let Some(callback) = &on_wait {
                callback(busy);
            }
        });
        Self { lock, contact, elected: None, retries: 0 }
    }

    /// Sleeps before each campaign except the first.
    pub(super) async fn back_off(&mut self) {
        let context = &self.lock.driver.context;
        if self.elected.take().is_some_and(|elected| context.now().since(elected) > self.lock.spec.lease) {
            self.retries = 0;
        }
        if self.contact.has_worked.load(Relaxed) {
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
        let retries = self.contact.has_worked.load(Relaxed)
            && !matches!(error.kind(), ErrorKind::Busy | ErrorKind::Closed);
        if retries && !self.contact.is_interrupted.swap(true, Relaxed) {
            warn!(election = self.lock.name(), "the campaign is interrupted; retrying: {error}");
        }
        retries
    }
}
