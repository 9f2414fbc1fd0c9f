//! The push connection itself: how it is opened, introduced and subscribed.

use fred::clients::Client;
use fred::interfaces::{EventInterface, PubsubInterface, TrackingInterface};
use fred::types::Message;
use fred::types::client::Invalidation;
use tokio::sync::broadcast::Receiver;

use super::state::Shared;
use crate::backend::api::{BackendError, BackendErrorKind};
use crate::backend::redis::codec::error::fault;
use crate::backend::redis::conn::connection::{self, Connection, Identity, Purpose};
use crate::lease::RunId;

/// Why there is no push connection.
pub(crate) enum Shut {
    /// For now, or for a reason that commands meet as well.
    Failed(BackendError),
    /// There is no pub/sub for this client: the user may not, or the server, maybe a proxy, does not know it.
    Refused(BackendError),
}

pub(crate) struct Live {
    pub(crate) connection: Connection,
    /// Where it leads, and so who wrote what arrives. `None`: the server does not say.
    pub(crate) process: Option<RunId>,
    pub(crate) messages: Receiver<Message>,
    pub(crate) changes: Receiver<Invalidation>,
}

pub(crate) async fn open(shared: &Shared) -> Result<Live, Shut> {
    // A login that is denied says nothing about pub/sub.
    let (connection, greeting) = shared.open(Purpose::Push).await.map_err(Shut::Failed)?;
    let (messages, changes) = (connection.client.message_rx(), connection.client.invalidation_rx());
    let identity = greeting.identity;
    let process = identity.as_ref().and_then(Identity::process);
    shared.sender.channel.lead_to(process);
    confirm(shared, &connection.client).await.map_err(|fault| {
        if fault.kind == BackendErrorKind::Denied || is_unknown(&fault) {
            Shut::Refused(fault)
        } else {
            Shut::Failed(fault)
        }
    })?;
    shared.ear.set(identity);
    tracing::debug!(server = shared.address(), "the push connection stands");
    Ok(Live { connection, process, messages, changes })
}

/// The server does not know the command that it was sent.
fn is_unknown(fault: &BackendError) -> bool {
    fault.kind == BackendErrorKind::Protocol && fault.text.starts_with("ERR")
}

/// Subscribes, and returns when the server has done it. fred answers as soon as the command is
/// written, so a PING behind it is the barrier. A denial of SUBSCRIBE comes as the PING's reply, and
/// leaves one reply too many on the connection: an error here ends the connection.
pub(crate) async fn confirm(shared: &Shared, client: &Client) -> Result<(), BackendError> {
    let within = shared.command_timeout();
    let channel = shared.sender.channel.name(shared.sender.channel.process());
    let subscribed = tokio::time::timeout(within, client.subscribe(channel)).await;
    let subscribed =
        subscribed.map_err(|_| BackendError::new(BackendErrorKind::TimedOut, "no reply in time", false))?;
    subscribed.map_err(|error| fault(&error, &shared.prefix))?;
    let pong = connection::send(client, "PING", Vec::new(), within).await;
    pong.map(drop).map_err(|error| fault(&error, &shared.prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_that_is_unknown_is_no_passing_fault() {
        for (why, text, is) in [
            (BackendErrorKind::Protocol, "ERR unknown command 'SUBSCRIBE'", true),
            (BackendErrorKind::Protocol, "the reply is no text", false),
            (BackendErrorKind::Unavailable, "ERR", false),
        ] {
            assert_eq!(is_unknown(&BackendError::new(why, text, false)), is, "{text}");
        }
    }
}
