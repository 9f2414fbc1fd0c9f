//! The requests to the connection that waits for replicas.

use std::collections::BTreeMap;

use fred::error::Error;
use fred::types::Value;
use tokio::sync::oneshot;

use crate::backend::api::{Ownership, Renew, Result};
use crate::backend::redis::conn::transport::Command;
use crate::backend::redis::scripts::SCRIPTS;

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
    /// The callers that get the result. Only merged probes have more than one.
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

    fn is_probe(&self) -> bool {
        matches!(&self.commands[..], [(_, arguments)] if arguments.first() == Some(&SCRIPTS.probe.sha))
    }
}

/// Merges the probes for the same lock. Every refused call of a crowd sends one, and they would delay the renewals.
pub(super) fn merge_probes(jobs: &mut Vec<Job>) {
    let mut probes = BTreeMap::<Vec<Command>, Job>::new();
    for probe in jobs.extract_if(.., |job| job.is_probe()) {
        match probes.get_mut(&probe.commands) {
            Some(first) => first.callers.extend(probe.callers),
            None => drop(probes.insert(probe.commands.clone(), probe)),
        }
    }
    jobs.extend(probes.into_values());
}

#[derive(Clone)]
pub(crate) struct Replies {
    /// One reply per command.
    pub(crate) replies: Vec<Result<Value, Error>>,
    /// Whether enough replicas have the writes.
    pub(super) acknowledged: Result<()>,
}
