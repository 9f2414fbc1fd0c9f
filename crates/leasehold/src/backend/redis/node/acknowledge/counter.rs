//! Takes the first count of a primary's replicas, and raises it.
//!
//! The first count trusts `INFO` where it can, so that it adds no round trip to the first acquisition. Any other replica
//! needs a *trial*: a write, followed by `WAIT` for the listed replicas, or else for one more. Trials have their own
//! connection, because one that fails would block renewals.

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
    /// The replicas that are known to exist. They share one [`SLOW_WAIT`], however many of them are not ready.
    listed: u32,
    enough: u32,
    /// Without a limit, only the server's reply to `WAIT` ends the trial, so a slow primary hides no replica.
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
            Listing::Shown { online, proven } => Trial::of_listed(proven, online),
            Listing::Unproven { online } => Trial::of_listed(0, online.max(listed)),
            _ if listed > 0 => Trial::of_listed(0, listed),
            // A later trial finds the replicas that this one misses.
            _ => Trial { found: 0, listed: 0, enough: u32::MAX, limit: Some(SHORT_TRIAL) },
        };
        match self.run(touch, &mut trial).await {
            Ok(()) => {}
            Err(refusal) if refusal.kind == BackendErrorKind::Unsupported => {
                process.replicas.start(0, listed > 0 || listing != Listing::Hidden);
                note_refused_wait(state, process, &refusal);
                return Ok(());
            }
            Err(_) => trial.trust_listing(),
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
        let limit = self.is_due().then_some(SHORT_TRIAL);
        let mut trial = match listing {
            Listing::Shown { online, .. } => Trial::of_listed(count, online),
            Listing::Unproven { online } => Trial { found: count, listed: online, enough: u32::MAX, limit },
            Listing::Unclear | Listing::Hidden => Trial { found: count, listed: 0, enough: u32::MAX, limit },
        };
        let error = self.run(touch, &mut trial).await.err();
        // The count may have fallen during the trial.
        if trial.found > count && may_rise() == Some(count) {
            let replicas = trial.found;
            process.replicas.raise(replicas, state.clock.now());
            info!(server = state.address(), replicas, "more replicas acknowledge; locks wait for them");
        }
        if let Some(refusal) = error.filter(|error| error.kind == BackendErrorKind::Unsupported) {
            note_refused_wait(state, process, &refusal);
        }
    }

    /// Runs a trial, unless it has nothing to find. Fails with `Unsupported` only if the server refuses `WAIT`.
    async fn run(&mut self, touch: &Command, trial: &mut Trial) -> Result<()> {
        let state = self.state;
        let open = self.connection.take();
        if trial.found >= trial.enough {
            return Ok(());
        }
        let report = |error: &_| debug!(server = state.address(), %error, "cannot test the replicas");
        let opened =
            AckConnection::reuse_or_open(open, state).await.inspect_err(report).map_err(before_wait)?;
        let limit = trial.limit.map_or(Duration::MAX, |limit| limit + state.links.round_trip() * 2);
        let steps = trial.find_replicas(state, self.connection.insert(opened), touch);
        timeout(limit, steps).await.unwrap_or(Ok(())).inspect_err(report)
    }
}

impl Trial {
    /// Returns a trial that ends once the `listed` replicas have acknowledged.
    fn of_listed(found: u32, listed: u32) -> Self {
        Self { found, listed, enough: listed, limit: None }
    }

    /// Counts the listed replicas, because an error is no evidence against them. The calls' own waits then test them.
    fn trust_listing(&mut self) {
        self.found = self.found.max(self.listed);
    }

    /// Raises `found` while more replicas acknowledge promptly. Fails with `Unsupported` if `WAIT` is refused.
    async fn find_replicas(
        &mut self,
        state: &NodeState,
        connection: &mut AckConnection,
        touch: &Command,
    ) -> Result<()> {
        while self.found < self.enough {
            let ack = Ack::replicas(self.listed.max(self.found + 1)).timeout(SLOW_WAIT);
            let replies = connection.send(state, vec![touch.clone(), wait_command(ack)], SLOW_WAIT).await?;
            let [written, waited] = &replies[..] else { return Err(BackendError::unexpected_reply("WAIT")) };
            if let Err(error) = written {
                // Without a write, `WAIT` proves nothing. The lock may have moved, or the user may not use it.
                return Err(before_wait(state.errors.command(error)));
            }
            let acknowledged = read_wait(state, ack, waited);
            // If such an error persists, no later trial would find the replicas either.
            if acknowledged.as_ref().is_err_and(|error| error.kind == BackendErrorKind::Unavailable) {
                self.trust_listing();
            }
            self.found = self.found.max(acknowledged?.replicas);
            if self.found < ack.replicas {
                break;
            }
        }
        Ok(())
    }
}

/// Converts the error of a step that precedes `WAIT`, so that it is not taken for a refusal of that command.
fn before_wait(error: BackendError) -> BackendError {
    BackendError { kind: BackendErrorKind::Refusing, ..error }
}
