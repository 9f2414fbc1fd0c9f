//! The requests to the connection that waits for replicas.

use std::collections::BTreeMap;

use fred::error::Error;
use fred::types::Value;
use tokio::sync::oneshot;

use crate::backend::api::{Ownership, Renew, Result};
use crate::backend::redis::conn::transport::Command;
use crate::backend::redis::scripts::{SCRIPTS, Script};
use crate::lease::RunId;

/// A new hold whose caller waits until the replicas have it.
pub(crate) struct NewHold {
    pub(super) hold: Renew,
    pub(super) caller: oneshot::Sender<Result<Ownership>>,
}

/// Commands for the next batch.
pub(crate) struct Job {
    pub(super) commands: Vec<Command>,
    /// The commands write, so the batch must end with `WAIT`.
    pub(super) writes: bool,
    /// The callers that get the result. Only merged jobs have more than one.
    pub(super) callers: Vec<oneshot::Sender<Result<Replies>>>,
}

impl Job {
    pub(super) fn answer(mut self, result: Result<Replies>) {
        let last = self.callers.pop();
        for caller in self.callers {
            let _ = caller.send(result.clone());
        }
        if let Some(caller) = last {
            let _ = caller.send(result);
        }
    }

    /// Returns `true` if the job is one call of `script` by its digest.
    fn calls(&self, script: &Script) -> bool {
        matches!(&self.commands[..], [(_, arguments)] if arguments.first() == Some(&script.sha))
    }
}

/// Merges the probes for the same lock. Every refused call of a crowd sends one, and they would delay the renewals.
///
/// Also merges all touches, because any one of them gives `WAIT` a write that follows the others' commands.
pub(super) fn merge(jobs: &mut Vec<Job>) {
    let mut merged = BTreeMap::<Option<Vec<Command>>, Job>::new();
    for job in jobs.extract_if(.., |job| job.calls(&SCRIPTS.probe) || job.calls(&SCRIPTS.touch)) {
        let probe = job.calls(&SCRIPTS.probe).then(|| job.commands.clone());
        match merged.get_mut(&probe) {
            Some(first) => first.callers.extend(job.callers),
            None => drop(merged.insert(probe, job)),
        }
    }
    jobs.extend(merged.into_values());
}

#[derive(Clone)]
pub(crate) struct Replies {
    /// One reply per command.
    pub(crate) replies: Vec<Result<Value, Error>>,
    /// The server process that has replied.
    pub(super) run_id: Option<RunId>,
    /// Whether enough replicas have the writes.
    pub(super) acknowledged: Result<()>,
}
