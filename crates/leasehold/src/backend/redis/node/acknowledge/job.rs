//! The requests to the connection that waits for replicas.

use std::collections::BTreeMap;

use fred::bytes::Bytes;
use fred::error::Error;
use fred::types::Value;
use tokio::sync::oneshot;

use crate::backend::api::Result;
use crate::backend::redis::codec::request;
use crate::backend::redis::conn::transport::Command;
use crate::backend::redis::scripts::SCRIPTS;
use crate::base::Keys;
use crate::lease::RunId;

/// Commands for the next batch.
pub(crate) struct Job {
    pub(super) commands: Vec<Command>,
    pub(super) writes: Writes,
    /// The callers that get the result. Only merged probes have more than one.
    pub(super) callers: Vec<oneshot::Sender<Result<Replies>>>,
}

/// Whether a job gives `WAIT` something to wait for. That command covers only the writes of its own connection.
#[derive(Clone)]
pub(crate) enum Writes {
    /// The job does not wait for the replicas.
    Never,
    /// Each success of the job is a write.
    Always,
    /// A repeated request may write nothing, so the batch needs one touch. Replication is ordered, so the touch of any job
    /// proves all earlier writes of the server.
    Maybe(Touch),
}

/// Where `touch.lua` may write. The user has access to the key, and the server has its hash slot.
#[derive(Clone)]
pub(crate) enum Touch {
    Lock(Keys),
    /// A mark or a counter.
    Key(Bytes),
}

impl Touch {
    pub(super) fn command(&self, with_source: bool) -> Command {
        let args = match self {
            Self::Lock(keys) => request::touch(keys),
            Self::Key(key) => request::touch_key(key),
        };
        args.into_command(&SCRIPTS.touch, with_source)
    }
}

impl Job {
    pub(super) fn touch(&self) -> Option<&Touch> {
        if let Writes::Maybe(touch) = &self.writes { Some(touch) } else { None }
    }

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
    pub(crate) values: Vec<Result<Value, Error>>,
    /// The server process that has replied.
    pub(super) run_id: Option<RunId>,
    /// Whether enough replicas have the writes.
    pub(super) acknowledged: Result<()>,
    /// The acknowledgement has failed only because the server has redirected the touch.
    pub(super) is_touch_redirected: bool,
}
