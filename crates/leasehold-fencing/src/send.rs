//! Sends a command through a fred client, to the cluster node that owns its key.
//!
//! fred has one limit for resending a command after a lost connection and for following a `MOVED` redirection. The
//! first could run a command twice, so the limit is one attempt, and this module follows redirections itself.

use std::time::Duration;

use fred::bytes::Bytes;
use fred::error::{Error, ErrorKind};
use fred::interfaces::{ClientLike, EventInterface};
use fred::types::config::Options;
use fred::types::{ClusterHash, ClusterStateChange, Value};
use tokio::time::Instant;

use crate::connection::{Connection, Session, has_reconnected};

/// fred treats zero as no timeout.
const MIN_TIMEOUT: Duration = Duration::from_millis(1);

/// fred reloads its slot map after each redirection, so the second attempt normally reaches the owner.
const MAX_ATTEMPTS: usize = 3;

/// fred's error for a redirection if `max_redirections` is 0. The command has not run.
const REDIRECTED: &str = "Too many redirections";

/// fred's error for a redirection, and also for a command whose connection fred closed before the reply.
const REDIRECTED_OR_DROPPED: &str = "Too many failed write attempts";

const MAY_HAVE_RUN: &str = "the command may or may not have run";

/// Whether running a command twice is harmless.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Repeat {
    Harmless,
    #[cfg_attr(not(feature = "redis"), expect(dead_code, reason = "only fenced commands need it"))]
    Never,
}

/// The connection and the settings for one call.
#[derive(Clone, Copy)]
pub(crate) struct Sender<'a> {
    pub(crate) connection: &'a Connection,
    pub(crate) timeout: Duration,
    pub(crate) repeat: Repeat,
}

impl Sender<'_> {
    /// Sends `command` to the server that has `key`. `arguments` must include the key.
    pub(crate) async fn send(
        self,
        command: &'static str,
        key: &[u8],
        arguments: Vec<Bytes>,
    ) -> Result<Value, Error> {
        // All attempts use one session, because only its events show whether a command was redirected.
        let (session, remaining) = self.connection.session(key, self.timeout).await?;
        let timeout = Some(remaining.max(MIN_TIMEOUT));
        let is_clustered = session.client.is_clustered();
        let cluster_hash = || is_clustered.then(|| ClusterHash::from(key));
        for _ in 0..MAX_ATTEMPTS {
            let was_redirected = is_clustered.then(|| watch_owner(&session, key, timeout));
            let owner = session.owner(key);
            let route = Options { cluster_hash: cluster_hash(), timeout, ..Options::default() };
            let sent = Instant::now();
            let result = session.send(command, arguments.clone(), owner.clone(), route).await;
            let confirm_reply_order = |key| {
                let remaining = remaining.saturating_sub(sent.elapsed()).max(MIN_TIMEOUT);
                session.confirm_reply_order(key, owner, remaining)
            };
            let error = match result {
                Ok(Ok(reply)) => return Ok(reply),
                Ok(Err(reply)) => {
                    // Another call's NOSCRIPT would run the command twice.
                    confirm_reply_order((*reply.kind() != ErrorKind::Cluster).then_some(key)).await?;
                    return Err(explain(reply));
                }
                Err(error) => error,
            };
            let Some(was_redirected) = was_redirected else { return Err(explain(error)) };
            let resend = error.details().starts_with(REDIRECTED)
                || (error.details().starts_with(REDIRECTED_OR_DROPPED)
                    && (self.repeat == Repeat::Harmless || was_redirected.await));
            if !resend {
                return Err(explain(error));
            }
            if self.repeat == Repeat::Never {
                // Another call's redirection would run the command twice.
                confirm_reply_order(None).await?;
            }
        }
        let message = "the cluster keeps redirecting the key; try again when its slot has been migrated";
        Err(Error::new(ErrorKind::Cluster, message))
    }
}

/// Starts watching the connection to the owner of `key`. The future tells whether that connection is still in
/// use. If so, fred cannot have dropped a command on it.
fn watch_owner(session: &Session, key: &[u8], timeout: Option<Duration>) -> impl Future<Output = bool> {
    let mut reconnects = session.client.reconnect_rx();
    let mut changes = session.client.cluster_change_rx();
    let owner = session.owner(key);
    async move {
        let Some(owner) = owner else { return false };
        let removed = ClusterStateChange::Remove(owner.clone());
        while !changes.is_empty() {
            if !changes.try_recv().is_ok_and(|changes| !changes.contains(&removed)) {
                return false;
            }
        }
        // fred reports no change when it drops a broken connection.
        let connected = session.ping(Some(owner.clone()), timeout).await;
        connected && !has_reconnected(&mut reconnects, Some(&owner))
    }
}

/// Adds the remedy to the errors that a cluster causes.
pub(crate) fn explain(error: Error) -> Error {
    let details = error.details();
    let advice = if details.starts_with("CROSSSLOT") {
        "give the mark and the command's keys the same hash tag, as in mark:{42} and stock:{42}"
    } else if details.starts_with("MOVED") {
        "the server is a cluster node, so begin the URL with redis-cluster:// (rediss-cluster:// for TLS), or give \
         fred a clustered configuration"
    } else if details.starts_with("CLUSTERDOWN") && !details.ends_with(MAY_HAVE_RUN) {
        // fred closes the connection at this reply, and gives it to every call in flight. A lock client says so itself.
        MAY_HAVE_RUN
    } else if details.starts_with(REDIRECTED_OR_DROPPED) {
        "the connection was replaced, and the command may or may not have run"
    } else {
        return error;
    };
    Error::new(error.kind().clone(), format!("{}; {advice}", details.trim_end_matches('.')))
}
