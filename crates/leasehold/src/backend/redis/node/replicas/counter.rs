//! The task that takes the first count of a primary's replicas, and raises it.
//!
//! The first count trusts `INFO`, so that it adds no round trip to the first acquisition. A rise needs a *trial*: a write,
//! followed by `WAIT` for one more replica. Trials have their own connection, because one that fails would block renewals.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use fred::error::Error;
use fred::types::Value;
use tokio::time::{sleep, timeout};
use tracing::{debug, info, warn};

use super::listing::Listing;
use super::note_refused_wait;
use super::wait::SLOW_WAIT;
use crate::backend::api::{BackendError, BackendErrorKind, Result};
use crate::backend::redis::codec::error::{ends_connection, is_reply};
use crate::backend::redis::codec::request;
use crate::backend::redis::conn::Link;
use crate::backend::redis::conn::connection::to_bytes;
use crate::backend::redis::node::ack_connection::{AckConnection, read_wait, wait_command};
use crate::backend::redis::node::state::NodeState;
use crate::backend::redis::scripts::SCRIPTS;
use crate::base::Backoff;
use crate::lease::RunId;
use crate::types::Ack;

/// The time between checks for more replicas.
const INTERVAL: Duration = Duration::from_secs(4);

/// How long the first count waits for a trial if no replica is known to exist, apart from the round trips.
const FIRST_TRIAL: Duration = Duration::from_millis(80);

/// The delays between attempts at the first count. On a cluster, an attempt can open connections to four primaries.
const RETRIES: Backoff = Backoff {
    first: Duration::from_millis(100),
    cap: Duration::from_secs(2),
    jitter: Duration::from_millis(50),
};

/// Counts the replicas of each process that the node reaches, from the first call that needs it until the node is closed.
pub(crate) async fn run(state: Arc<NodeState>) {
    let work = async {
        let links = &state.links;
        state.replicas.until_needed().await;
        loop {
            links.wait_for(|| links.was_connected().then_some(())).await;
            let server = links.run_id();
            let mut counter = Counter { state: &state, server, connection: None };
            tokio::select! {
                biased;
                () = links.wait_for(|| (links.run_id() != server).then_some(())) => {}
                never = counter.follow() => match never {},
            }
        }
    };
    state.closed.run_until_cancelled(Box::pin(work)).await;
}

struct Counter<'a> {
    state: &'a NodeState,
    server: Option<RunId>,
    /// The connection for trials.
    connection: Option<AckConnection>,
}

impl Counter<'_> {
    async fn follow(&mut self) -> Infallible {
        let state = self.state;
        let mut failures = 0_u32;
        let first = loop {
            match self.take_first_count().await {
                Ok(listing) => break listing,
                Err(error) => {
                    debug!(server = state.address(), %error, "cannot count the replicas yet");
                    state.replicas.note_failure(error);
                }
            }
            sleep(RETRIES.delay(failures, &state.rng)).await;
            failures = failures.saturating_add(1);
        };
        loop {
            sleep(INTERVAL).await;
            if let Err(error) = self.look_for_more(first == Listing::Hidden).await {
                debug!(server = state.address(), %error, "cannot check for more replicas");
            }
        }
    }

    async fn take_first_count(&mut self) -> Result<Listing> {
        let state = self.state;
        let limit = state.config.command_timeout;
        let session = state.session(Link::Background, limit).await?;
        let listing =
            self.read(state.send(&session, "INFO", to_bytes(&["replication"]), limit.into()).await)?;
        drop(session);
        let listed = state.witness.listed_replicas().await?;
        let mut found = 0;
        if let Listing::Online(online) = listing {
            found = online;
        } else {
            // A later trial finds the replicas that this one misses.
            match self.first_trial(&mut found, listed).await {
                Err(error) if error.kind == BackendErrorKind::Unsupported => {
                    state.replicas.start(self.server, 0, listed > 0 || listing == Listing::Unclear);
                    note_refused_wait(state, self.server, &error);
                    return Ok(listing);
                }
                Err(error) => debug!(server = state.address(), %error, "cannot test the replicas"),
                Ok(()) => {}
            }
        }
        if found < listed {
            self.confirm_missing_replicas(found, listed).await?;
        }
        state.replicas.start(self.server, found, found > 0 || listed > 0);
        Ok(listing)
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

    /// Interprets the reply to `INFO replication`.
    fn read(&self, reply: Result<Value, Error>) -> Result<Listing> {
        if let Err(error) = &reply {
            let errors = &self.state.errors;
            // A proxy can refuse the command with any text.
            let is_temporary = errors.reply(error.details()).is_some_and(|error| error.is_temporary());
            if !is_reply(&reply) || ends_connection(error) || is_temporary {
                return Err(errors.command(error));
            }
        }
        let info = reply.ok().and_then(Value::into_string).unwrap_or_default();
        Ok(Listing::parse(&info, self.server.is_some()))
    }

    async fn first_trial(&mut self, found: &mut u32, listed: u32) -> Result<()> {
        self.connect().await?;
        if listed > 0 {
            // Replicas that are known to exist get the usual time.
            return self.trial(found, listed).await;
        }
        let limit = FIRST_TRIAL + self.state.links.round_trip() * 2;
        timeout(limit, self.trial(found, u32::MAX)).await.unwrap_or(Ok(()))
    }

    async fn look_for_more(&mut self, is_hidden: bool) -> Result<()> {
        let state = self.state;
        let may_rise = || state.replicas.count_to_raise(self.server, state.clock.now());
        let Some(count) = may_rise() else { return Ok(()) };
        let Some(session) = state.links.pick(Link::Background) else { return Ok(()) };
        // Each denied `INFO` would enter the server's ACL log.
        if !is_hidden {
            // This bypasses the link's timing, so that an idle client does not replace connections to a slow server.
            let reply =
                session.client.send("INFO", to_bytes(&["replication"]), Some(state.command_timeout()));
            if matches!(self.read(reply.await)?, Listing::Online(online) if online <= count) {
                self.connection = None;
                return Ok(());
            }
        }
        drop(session);
        let mut found = count;
        let result = self.trial(&mut found, u32::MAX).await;
        // The count may have fallen during the trial.
        if found > count && state.replicas.count_to_raise(self.server, state.clock.now()) == Some(count) {
            state.replicas.raise(self.server, found, state.clock.now());
            info!(
                server = state.address(),
                replicas = found,
                "more replicas acknowledge; locks wait for them"
            );
        }
        if let Err(error) = &result
            && error.kind == BackendErrorKind::Unsupported
        {
            note_refused_wait(state, self.server, error);
        }
        result
    }

    async fn connect(&mut self) -> Result<&mut AckConnection> {
        let connection = AckConnection::reuse_or_open(self.connection.take(), self.state).await;
        // Only a refusal of `WAIT` may look like one.
        let unavailable = |error| BackendError { kind: BackendErrorKind::Unavailable, ..error };
        Ok(self.connection.insert(connection.map_err(unavailable)?))
    }

    /// Raises `found`, up to `enough`, while more replicas acknowledge promptly. Fails with `Unsupported` if `WAIT` is refused.
    async fn trial(&mut self, found: &mut u32, enough: u32) -> Result<()> {
        let state = self.state;
        let keys = state.replicas.until_needed().await;
        let connection = self.connect().await?;
        while *found < enough {
            let ack = Ack::replicas(*found + 1).timeout(SLOW_WAIT);
            let write = request::probe(&keys, true).into_command(&SCRIPTS.probe, true);
            let replies = connection.send(state, vec![write, wait_command(ack)], SLOW_WAIT).await?;
            let [written, waited] = &replies[..] else { return Err(BackendError::unexpected_reply("WAIT")) };
            if let Err(error) = written {
                // Without a write, `WAIT` proves nothing. The lock may have moved, or the user may not use it.
                let error = state.errors.command(error);
                if !error.is_temporary() {
                    state.replicas.forget_sample();
                }
                self.connection = None;
                return Err(BackendError { kind: BackendErrorKind::Refusing, ..error });
            }
            let replicas = read_wait(state, ack, waited)?.replicas;
            if replicas <= *found {
                break;
            }
            *found = replicas;
        }
        Ok(())
    }
}
