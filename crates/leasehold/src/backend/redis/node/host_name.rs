//! The task that moves the connections of a client of one address when its host name points to a new server.
//!
//! If the old server keeps running, no connection fails, and both servers would grant the same locks. The task therefore
//! looks the name up at intervals. If the address of a connection is gone from the answer, it opens a *trial* connection:
//!
//! - If that reaches the same server process, the connection stays.
//! - If it reaches another one that accepts writes, the connection's owner replaces it.
//! - Otherwise, the connection stays until a later trial succeeds.
//!
//! Each connection is checked separately, because a replacement can reach the old server again through a stale cache.

use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tracing::{debug, info, warn};

use super::destination::Destination;
use super::state::NodeState;
use crate::backend::api::{BackendErrorKind, Result};
use crate::backend::redis::codec::error::is_reply;
use crate::backend::redis::codec::{ErrorDecoder, request};
use crate::backend::redis::conn::connection::{info_field, to_bytes, to_text};
use crate::backend::redis::conn::{Client, Connection, Purpose};
use crate::backend::redis::scripts::SCRIPTS;
use crate::base::Keys;
use crate::base::warning_limit::WarningLimit;
use crate::lease::RunId;
use crate::types::Topology;

/// The time between the end of one lookup and the start of the next.
const INTERVAL: Duration = Duration::from_secs(5);

/// How long the task remembers that a name may rotate through the addresses of one server.
const MEMORY: Duration = Duration::from_secs(600);

/// How long an address must be missing while the name may be rotating, if the server has no run ID to compare.
const ROTATION_GRACE: Duration = Duration::from_secs(60);

/// Returns `true` if the node is the only server of its client, and the user has given its host name.
pub(super) fn is_followed(state: &NodeState) -> bool {
    state.config.is_routed
        && !matches!(state.config.topology, Topology::Sentinel | Topology::Cluster)
        && !state.encoder.is_cluster()
        && state.endpoint.named_server().is_some()
}

/// Runs until the node is closed, or turns out to be a cluster node.
pub(super) async fn run(state: Arc<NodeState>) {
    let mut follower = Follower {
        state: &state,
        aliases: Vec::new(),
        may_rotate_until: Instant::now(),
        warnings: WarningLimit::default(),
    };
    let follow = async {
        sleep(INTERVAL).await;
        while is_followed(&state) {
            follower.check().await;
            sleep(INTERVAL).await;
        }
    };
    state.closed.run_until_cancelled(Box::pin(follow)).await;
}

struct Follower<'a> {
    state: &'a NodeState,
    aliases: Vec<Alias>,
    /// Set by a move from a server without a run ID, which may have led to the same server.
    may_rotate_until: Instant,
    warnings: WarningLimit,
}

/// Another address at which a trial has found the server of a connection.
struct Alias {
    address: SocketAddr,
    run_id: RunId,
    found_at: Instant,
}

impl Follower<'_> {
    async fn check(&mut self) {
        let state = self.state;
        let server = state.address();
        let Some(name) = state.endpoint.named_server() else { return };
        // A connection that opens during the lookup may have had a newer answer.
        let open = state.destinations.snapshot();
        // The lookup has no limit. It cannot be cancelled, so lookups would pile up while the resolver is unreachable.
        let answer = match state.dialer.look_up(name).await {
            Ok(answer) => answer,
            Err(error) => return debug!(server, %error, "cannot look up the host name"),
        };
        self.aliases.retain(|alias| alias.found_at.elapsed() < MEMORY);
        let mut unlisted: Vec<_> = open.iter().filter_map(Weak::upgrade).collect();
        unlisted.retain(|destination| self.is_unlisted(destination, &answer));
        if unlisted.is_empty() {
            return;
        }
        let mut failure = None;
        for address in answer {
            match self.try_address(address, &unlisted).await {
                Ok(()) => return,
                Err(error) => failure = Some((address, error)),
            }
        }
        if let Some((address, error)) = failure
            && self.warnings.count(state.clock.now()).is_some()
        {
            warn!(
                server, %address, %error,
                "the host name points to a new address that cannot be used yet; staying with the old one"
            );
        }
    }

    /// Returns `true` if `answer` has no address that is known to lead to `destination`.
    fn is_unlisted(&self, destination: &Destination, answer: &[SocketAddr]) -> bool {
        let Some(address) = destination.address.filter(|_| !destination.moved.is_cancelled()) else {
            return false;
        };
        let now = Instant::now();
        let mut listed_at = destination.listed_at.lock();
        if answer.contains(&address) {
            *listed_at = now;
            return false;
        }
        match destination.run_id {
            Some(run_id) => {
                !self.aliases.iter().any(|alias| alias.run_id == run_id && answer.contains(&alias.address))
            }
            None => now >= self.may_rotate_until || now >= *listed_at + ROTATION_GRACE,
        }
    }

    /// Opens a trial connection to `address`, and moves those of `unlisted` that may lead to another server.
    async fn try_address(&mut self, address: SocketAddr, unlisted: &[Arc<Destination>]) -> Result<()> {
        let state = self.state;
        let (trial, run_id) = self.open_trial(address).await?;
        let (same, other): (Vec<_>, Vec<_>) =
            unlisted.iter().partition(|destination| run_id.is_some() && destination.run_id == run_id);
        if let Some(run_id) = run_id.filter(|_| !same.is_empty()) {
            debug!(server = state.address(), %address, "the host name has a new address of the same server");
            self.aliases.push(Alias { address, run_id, found_at: Instant::now() });
        }
        if other.is_empty() {
            return Ok(());
        }
        self.check_accepts_writes(&trial.client).await?;
        // A cluster node may have identified itself since the check began.
        if !is_followed(state) {
            return Ok(());
        }
        if other.iter().any(|destination| destination.run_id.is_none()) {
            self.may_rotate_until = Instant::now() + MEMORY;
            info!(server = state.address(), %address, "the host name points to a new address; reconnecting");
        } else {
            warn!(
                server = state.address(), %address,
                "the host name points to another server; moving there, which ends the holds that it does not have"
            );
        }
        for destination in other {
            destination.moved.cancel();
        }
        Ok(())
    }

    async fn open_trial(&self, address: SocketAddr) -> Result<(Connection, Option<RunId>)> {
        let NodeState { dialer, endpoint, connection_name, config, errors, .. } = self.state;
        // The handshake must not change what the node knows about its current server.
        let errors = ErrorDecoder { version: Arc::default(), loading: Arc::default(), ..errors.clone() };
        let endpoint = endpoint.pinned(address);
        let limit = self.state.attempt_limit();
        let opened = Connection::open(dialer, &endpoint, Purpose::Commands, connection_name, &errors, limit);
        let (connection, handshake) = Box::pin(opened).await?;
        if handshake.is_cluster && config.topology == Topology::Standalone {
            return Err(errors.cluster_node());
        }
        Ok((connection, handshake.run_id))
    }

    /// Fails if the server would refuse an acquisition, for example because it is a replica or is still loading.
    async fn check_accepts_writes(&self, client: &Client) -> Result<()> {
        let errors = &self.state.errors;
        let limit = Some(self.state.command_timeout());
        let Ok(keys) = Keys::new(&errors.prefix, "probe") else { return Ok(()) };
        let (command, arguments) = request::probe(&keys, false).into_command(&SCRIPTS.probe, true);
        let Err(error) = client.send(command, arguments, limit).await else { return Ok(()) };
        let error = errors.command(&error);
        if error.redirect.is_some() {
            // The router follows a cluster's redirections.
            return Ok(());
        } else if error.kind != BackendErrorKind::Denied {
            return Err(error);
        }
        // An ACL may allow only the application's own names, so the server's role decides.
        let reply = client.send("INFO", to_bytes(&["replication"]), limit).await;
        if !is_reply(&reply) {
            return Err(error);
        }
        let replication = reply.as_ref().map(to_text).unwrap_or_default();
        if info_field(&replication, "role:") == Some("slave") { Err(error) } else { Ok(()) }
    }
}
