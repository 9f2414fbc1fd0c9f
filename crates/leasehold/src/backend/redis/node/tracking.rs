//! Loss by push: whoever deletes, overwrites, evicts or flushes what this client holds is told of by the server.
//!
//! `CLIENT TRACKING`, with a read of the names behind each renewal: the next change of each is told to the push
//! connection, once. What this client's own commands change is not (`NOLOOP`), and nothing but that read is noted
//! (`OPTIN`). The server's word is a reason to ask, and no more. What changes between a renewal and the read behind
//! it, one round trip, is found by the next renewal, as everything is where the server tells nothing.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use fred::types::client::Invalidation;
use fred::types::{Key, Value};
use tokio::sync::mpsc;

use super::state::Shared;
use super::subscriber as push;
use crate::backend::api::{BackendError, Ownership, Push, Renew};
use crate::backend::redis::codec::error::fault;
use crate::backend::redis::codec::request;
use crate::backend::redis::conn::connection::{self, Identity};
use crate::backend::redis::conn::links::Link;
use crate::backend::redis::node::subscriber::Standing;

/// Batches of names that wait for their read. What is more is watched from its next renewal on.
pub(crate) const BATCHES: usize = 1024;

/// Where the server can tell of changes.
#[derive(Default)]
pub(crate) struct TrackingTarget {
    /// The push connection that stands, if it may ask who it is.
    push: Mutex<Option<Identity>>,
    /// This user, server or proxy has no tracking, or none to that connection: either one that is new tries again.
    refused: AtomicBool,
}

impl TrackingTarget {
    pub(crate) fn set(&self, push: Option<Identity>) {
        self.refused.fetch_and(push.is_none(), Ordering::Relaxed);
        *self.push.lock().unwrap_or_else(PoisonError::into_inner) = push;
    }

    pub(crate) fn get(&self) -> Option<Identity> {
        self.push.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn refuse(&self, push: &Identity) {
        if self.get().as_ref() == Some(push) {
            self.refused.store(true, Ordering::Relaxed);
        }
    }

    /// There is a new command connection. False if it leads to another server than the
    /// push connection, where that one's number is somebody else's.
    pub(crate) fn fits(&self, commands: &Identity) -> bool {
        self.refused.store(false, Ordering::Relaxed);
        self.get().is_none_or(|push| push.process == commands.process)
    }
}

impl Shared {
    /// As far as is known: nobody has refused it.
    #[inline]
    pub(crate) fn can_watch(&self) -> bool {
        self.tuning.watch
            && *self.standing.borrow() != Standing::Refused
            && !self.ear.refused.load(Ordering::Relaxed)
    }

    /// These were renewed: has the server tell of their next change.
    pub(crate) fn watch(&self, batch: &[Renew], answers: &[Result<Ownership, BackendError>]) {
        if !self.can_watch() {
            return;
        }
        let held = batch.iter().zip(answers);
        let held = held.filter(|(ask, answer)| ask.watch && matches!(answer, Ok(Ownership::Yes { .. })));
        let names: Vec<_> = held.map(|(ask, _)| &ask.keys).collect();
        if !names.is_empty() {
            let names = request::names(&names);
            // For as long as they last if they are not renewed.
            self.signals.need_for(batch.iter().map(|ask| ask.lease).max().unwrap_or_default());
            let _full = self.renewed.try_send(names);
        }
    }
}

/// The task that has names watched, apart from the renewals, which do not wait for it. Ends with the server value.
pub(crate) async fn run(shared: Arc<Shared>, mut renewed: mpsc::Receiver<Vec<Value>>) {
    let each = async {
        while let Some(names) = renewed.recv().await {
            let attempted = |standing: &Standing| !matches!(standing, Standing::Down | Standing::Opening);
            if push::listen(&shared, attempted).await.is_err() {
                return;
            }
            // Without a push connection these keys are tracked from their next renewal on.
            let Some(ear) = shared.ear.get() else { continue };
            if let Err(fault) = read(&shared, &ear, names).await {
                tracing::debug!(server = shared.address(), %fault, "the server tells of no losses");
                if !fault.is_temporary() {
                    shared.ear.refuse(&ear);
                }
            }
        }
    };
    tokio::select! {
        () = shared.closed.cancelled() => {}
        () = each => {}
    }
}

/// All that it takes, each time and in one go: so it holds on whichever connection it arrives, also on a new one.
async fn read(shared: &Shared, ear: &Identity, names: Vec<Value>) -> Result<(), BackendError> {
    let number = ear.number.to_string().into();
    let on = ["TRACKING", "ON", "REDIRECT"].map(Value::from_static_str).into_iter().chain([number]);
    let commands = [
        ("CLIENT", on.chain(["OPTIN", "NOLOOP"].map(Value::from_static_str)).collect()),
        ("CLIENT", ["CACHING", "YES"].map(Value::from_static_str).to_vec()),
        ("EXISTS", names),
    ];
    let session = shared.session(Link::Background, shared.tuning.command_timeout).await?;
    let answers = connection::send_all(&session.client, commands, shared.command_timeout()).await;
    answers.map(drop).map_err(|error| fault(&error, &shared.prefix))
}

/// What the server tells. A flush names no keys.
pub(crate) fn changed(told: Invalidation) -> Push {
    Push::Changed(told.keys.into_iter().filter_map(Key::into_string).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on(process: &str, number: i64) -> Identity {
        Identity { process: process.to_owned(), number, standalone: true }
    }

    #[test]
    fn a_refusal_counts_for_the_connections_that_met_it() {
        let ear = TrackingTarget::default();
        let refused = || ear.refused.load(Ordering::Relaxed);
        ear.set(Some(on("a", 2)));
        ear.refuse(&on("a", 1));
        assert!(!refused(), "that was an earlier one");
        ear.refuse(&on("a", 2));
        ear.set(None);
        assert!(refused(), "else it would be opened again for each renewal");
        ear.set(Some(on("a", 3)));
        assert!(!refused());
        ear.refuse(&on("a", 3));
        assert!(ear.fits(&on("a", 4)) && !refused());
    }

    #[test]
    fn a_push_connection_to_another_server_is_of_no_use() {
        let ear = TrackingTarget::default();
        assert!(ear.fits(&on("b", 2)), "there is none");
        ear.set(Some(on("a", 1)));
        assert!(!ear.fits(&on("b", 2)));
    }
}
