//! Takes the first count of a primary's replicas, and raises it.
//!
//! The first count trusts `INFO` where it can, so that it adds no round trip to the first acquisition. Any other replica
//! needs a *trial*: a write, followed by `WAIT` for one more replica. Trials have their own connection, because one that
//! fails would block renewals.

use std::time::Duration;

use tokio::time::{Instant, timeout};
use tracing::{debug, info, warn};

use super::connection::{AckConnection, read_wait, wait_command};
use super::listing::Listing;
use super::note_refused_wait;
use crate::backend::api::{BackendError, BackendErrorKind, Result};
use crate::backend::redis::conn::transport::Command;
use crate::backend::redis::node::process::Process;
use crate::backend::redis::node::state::NodeState;
use crate::types::failover::SLOW_WAIT;
use crate::types::{Ack, AckPolicy};

/// How long a call waits for a trial if no replica is known to exist, apart from the round trips.
const SHORT_TRIAL: Duration = Duration::from_millis(80);

/// The same if the server has a replica that may not be ready. Dragonfly answers `WAIT` only every 100 ms.
const LINK_TRIAL: Duration = Duration::from_millis(150);

/// A client without a call for this long is idle.
const IDLE_AFTER: Duration = Duration::from_secs(30);

pub(crate) struct Counter<'a> {
    state: &'a NodeState,
    process: &'a Process,
    /// The connection for trials.
    connection: Option<AckConnection>,
    called_at: Instant,
    is_resting: bool,
}

/// What a trial looks for.
struct Trial {
    /// The replicas that have acknowledged so far.
    found: u32,
    enough: u32,
    /// Without a limit, each further replica gets [`SLOW_WAIT`].
    limit: Option<Duration>,
}

impl<'a> Counter<'a> {
    pub(crate) fn new(state: &'a NodeState, process: &'a Process) -> Self {
        Self { state, process, connection: None, called_at: Instant::now(), is_resting: false }
    }

    /// Returns `true` if the next call would wait for a count.
    pub(crate) fn is_due(&self) -> bool {
        self.state.config.ack == AckPolicy::Counted && self.process.replicas.count().is_none()
    }

    /// Returns `true` if the client is idle, and does not count again until its next call.
    pub(crate) fn is_resting(&self) -> bool {
        self.is_resting
    }

    /// Counts the replicas, once a call has needed that. Fails only if calls are waiting for the count.
    pub(crate) async fn update(&mut self, listing: Listing) -> Result<()> {
        if self.state.latest_call.take_is_new() {
            self.called_at = Instant::now();
        }
        // Some services that omit the section bill each command. An ACL that denies `INFO` is no sign of that.
        let may_bill = listing == Listing::Hidden && self.process.allows_info;
        self.is_resting = may_bill && self.called_at.elapsed() >= IDLE_AFTER;
        if self.is_resting {
            self.connection = None;
            self.process.replicas.set_outdated(true);
            return Ok(());
        }
        let touch = self.state.latest_call.touch();
        let Some(touch) = touch.filter(|_| self.state.config.ack == AckPolicy::Counted) else {
            return Ok(());
        };
        if self.process.replicas.latest_count().is_none() {
            self.take_first_count(&touch, listing).await?;
        } else {
            self.look_for_more(&touch, listing).await;
        }
        self.process.replicas.set_outdated(false);
        Ok(())
    }

    async fn take_first_count(&mut self, touch: &Command, listing: Listing) -> Result<()> {
        let Self { state, process, .. } = *self;
        let listed = state.witness.listed_replicas().await?;
        let mut trial = match listing {
            Listing::Shown { online, proven } => {
                Trial { found: proven, enough: online, limit: Some(LINK_TRIAL) }
            }
            // Replicas that are known to exist get the usual time.
            _ if listed > 0 => Trial { found: 0, enough: listed, limit: None },
            Listing::Undescribed => Trial { found: 0, enough: u32::MAX, limit: Some(LINK_TRIAL) },
            Listing::Unclear | Listing::Hidden => {
                Trial { found: 0, enough: u32::MAX, limit: Some(SHORT_TRIAL) }
            }
        };
        // A later trial finds the replicas that this one misses.
        if let Some(refusal) = self.run(touch, &mut trial).await {
            process.replicas.start(0, listed > 0 || listing != Listing::Hidden);
            note_refused_wait(state, process, &refusal);
            return Ok(());
        }
        let found = trial.found;
        if found < listed {
            self.confirm_missing_replicas(found, listed).await?;
        }
        process.replicas.start(found, found > 0 || listed > 0);
        Ok(())
    }

    async fn confirm_missing_replicas(&self, found: u32, listed: u32) -> Result<()> {
        let state = self.state;
        let server = state.address();
        state.witness.confirm(state.links.round_trip()).await.map_err(|reason| {
            let message =
                format!("{server} has {found} of its {listed} replicas, and {reason}; try again later");
            BackendError::not_applied(BackendErrorKind::Unacknowledged, message)
        })?;
        // Sentinels also list replicas that were removed on purpose, so a smaller number alone is no cause for a warning.
        if found == 0 {
            warn!(server, "the primary has no working replica; until it has one, a failover can lose locks");
        }
        Ok(())
    }

    async fn look_for_more(&mut self, touch: &Command, listing: Listing) {
        let Self { state, process, .. } = *self;
        let may_rise = || process.replicas.count_to_raise(state.clock.now());
        let Some(count) = may_rise() else { return };
        let enough = if let Listing::Shown { online, .. } = listing { online } else { u32::MAX };
        let mut trial = Trial { found: count, enough, limit: self.is_due().then_some(SHORT_TRIAL) };
        let refusal = self.run(touch, &mut trial).await;
        // The count may have fallen during the trial.
        if trial.found > count && may_rise() == Some(count) {
            let replicas = trial.found;
            process.replicas.raise(replicas, state.clock.now());
            info!(server = state.address(), replicas, "more replicas acknowledge; locks wait for them");
        }
        if let Some(refusal) = refusal {
            note_refused_wait(state, process, &refusal);
        }
    }

    /// Runs a trial, unless it has nothing to find. Returns the error with which the server refuses `WAIT`, if it does.
    async fn run(&mut self, touch: &Command, trial: &mut Trial) -> Option<BackendError> {
        let state = self.state;
        let open = self.connection.take();
        if trial.found >= trial.enough {
            return None;
        }
        let report = |error: &_| debug!(server = state.address(), %error, "cannot test the replicas");
        let opened = AckConnection::reuse_or_open(open, state).await.inspect_err(report).ok()?;
        let limit = trial.limit.map_or(Duration::MAX, |limit| limit + state.links.round_trip() * 2);
        let steps = trial.find_replicas(state, self.connection.insert(opened), touch);
        let error = timeout(limit, steps).await.ok()?.inspect_err(report).err()?;
        (error.kind == BackendErrorKind::Unsupported).then_some(error)
    }
}

impl Trial {
    /// Raises `found` while more replicas acknowledge promptly. Fails with `Unsupported` if `WAIT` is refused.
    async fn find_replicas(
        &mut self,
        state: &NodeState,
        connection: &mut AckConnection,
        touch: &Command,
    ) -> Result<()> {
        while self.found < self.enough {
            let ack = Ack::replicas(self.found + 1).timeout(SLOW_WAIT);
            let replies = connection.send(state, vec![touch.clone(), wait_command(ack)], SLOW_WAIT).await?;
            let [written, waited] = &replies[..] else { return Err(BackendError::unexpected_reply("WAIT")) };
            if let Err(error) = written {
                // Without a write, `WAIT` proves nothing. The lock may have moved, or the user may not use it.
                return Err(BackendError { kind: BackendErrorKind::Refusing, ..state.errors.command(error) });
            }
            let replicas = read_wait(state, ack, waited)?.replicas;
            if replicas <= self.found {
                break;
            }
            self.found = replicas;
        }
        Ok(())
    }
}
