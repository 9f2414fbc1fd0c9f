//! Sends a command through a fred client, to the cluster node that owns its key.
//!
//! fred has one limit for resending a command after a lost connection and for following a `MOVED` redirection. The
//! first could run a command twice, so the limit is one attempt, and this module follows redirections itself.

use std::time::Duration;

use fred::bytes::Bytes;
use fred::error::{Error, ErrorKind};
use fred::interfaces::{ClientLike, EventInterface};
use fred::types::config::{Options, Server};
use fred::types::{ClusterHash, ClusterStateChange, CustomCommand, Key, Value};
use tokio::time::Instant;

use crate::connection::{Connection, Session};

/// fred reloads its slot map after each redirection, so the second attempt normally reaches the owner.
const MAX_ATTEMPTS: usize = 3;

/// fred's error for a redirection if `max_redirections` is 0. The command has not run.
const REDIRECTED: &str = "Too many redirections";

/// fred's error for a redirection, and also for a command whose connection fred closed before the reply.
const REDIRECTED_OR_DROPPED: &str = "Too many failed write attempts";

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

/// The server that gets a command.
#[derive(Clone, Copy)]
enum Target<'a> {
    OnlyServer,
    OwnerOf(&'a [u8]),
    Node(&'a Server),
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
        let session = self.connection.session();
        let result = if session.client.is_clustered() {
            self.send_to_cluster(&session, command, key, arguments).await
        } else {
            self.once(&session, command, arguments, Target::OnlyServer).await
        };
        if result.as_ref().is_err_and(|error| *error.kind() == ErrorKind::Timeout) {
            self.connection.replace_if_stalled();
        }
        result.map_err(explain)
    }

    async fn send_to_cluster(
        self,
        session: &Session,
        command: &'static str,
        key: &[u8],
        arguments: Vec<Bytes>,
    ) -> Result<Value, Error> {
        for _ in 0..MAX_ATTEMPTS {
            let was_redirected = self.watch_owner(session, key);
            let error = match self.once(session, command, arguments.clone(), Target::OwnerOf(key)).await {
                Ok(reply) => return Ok(reply),
                Err(error) => error,
            };
            let resend = error.details().starts_with(REDIRECTED)
                || (error.details().starts_with(REDIRECTED_OR_DROPPED)
                    && (self.repeat == Repeat::Harmless || was_redirected.await));
            if !resend {
                return Err(error);
            }
        }
        let message = "the cluster keeps redirecting the key; try again when its slot has been migrated";
        Err(Error::new(ErrorKind::Cluster, message))
    }

    /// Starts watching the connection to the owner of `key`. The future tells whether that connection is still in
    /// use. If so, fred cannot have dropped a command on it.
    fn watch_owner(self, session: &Session, key: &[u8]) -> impl Future<Output = bool> {
        let mut reconnects = session.client.reconnect_rx();
        let mut changes = session.client.cluster_change_rx();
        let owner = Key::from(key).cluster_owner(&session.client);
        async move {
            let Some(owner) = owner else { return false };
            let removed = ClusterStateChange::Remove(owner.clone());
            while !changes.is_empty() {
                if !changes.try_recv().is_ok_and(|changes| !changes.contains(&removed)) {
                    return false;
                }
            }
            // fred reports no change when it drops a broken connection.
            let connected = self.once(session, "PING", Vec::new(), Target::Node(&owner)).await.is_ok();
            while !reconnects.is_empty() {
                if !reconnects.try_recv().is_ok_and(|server| server != owner) {
                    return false;
                }
            }
            connected
        }
    }

    /// Uses `custom`, because fred's script methods ignore `max_attempts`. The route must be in the options, because
    /// fred ignores most values of `CustomCommand::cluster_hash`.
    async fn once(
        self,
        session: &Session,
        command: &'static str,
        arguments: Vec<Bytes>,
        target: Target<'_>,
    ) -> Result<Value, Error> {
        let remaining = session.wait_until_connected(self.timeout).await?;
        // fred treats zero as no timeout.
        let timeout = Some(remaining.max(Duration::from_millis(1)));
        let mut options = Options { max_attempts: Some(1), timeout, ..Options::default() };
        let server = match target {
            Target::OnlyServer => None,
            Target::OwnerOf(key) => {
                options.cluster_hash = Some(ClusterHash::from(key));
                Key::from(key).cluster_owner(&session.client)
            }
            Target::Node(server) => {
                options.cluster_node = Some(server.clone());
                Some(server.clone())
            }
        };
        let command = CustomCommand::new_static(command, ClusterHash::FirstKey, false);
        let client = session.client.with_options(&options);
        let sent = Instant::now();
        // fred's future is large, and would be part of every caller's.
        let result = Box::pin(client.custom(command, arguments)).await;
        session.note_result(server, sent, &result);
        result
    }
}

/// Adds the remedy to the errors that a cluster causes.
pub(crate) fn explain(error: Error) -> Error {
    let details = error.details();
    let advice = if details.starts_with("CROSSSLOT") {
        "give the mark and the command's keys the same hash tag, as in mark:{42} and stock:{42}"
    } else if details.starts_with("MOVED") {
        "the server is a cluster node, so the fred client needs a clustered configuration"
    } else if details.starts_with(REDIRECTED_OR_DROPPED) {
        "the connection was replaced, and the command may or may not have run"
    } else {
        return error;
    };
    Error::new(error.kind().clone(), format!("{}; {advice}", details.trim_end_matches('.')))
}
