//! The push connection itself: how it is opened, introduced and subscribed.

use fred::clients::Client;
use fred::interfaces::{EventInterface, PubsubInterface, TrackingInterface};
use fred::types::Message;
use fred::types::client::Invalidation;
use tokio::sync::broadcast::Receiver;

use super::Shared;
use super::connection::{self, Connection, Identity};
use super::fault::fault;
use crate::lease::Process;
use crate::server::{Fault, Why};

/// Messages that wait for the dispatcher. fred reads a whole segment before it yields, so a burst
/// must fit; the channel costs some 2 MB.
const BUFFER: usize = 4096;

/// Why there is no push connection.
pub(super) enum Shut {
    /// For now, or for a reason that commands meet as well.
    Failed(Fault),
    /// There is no pub/sub for this client: the user may not, or the server, maybe a proxy, does not know it.
    Refused(Fault),
}

pub(super) struct Live {
    pub(super) connection: Connection,
    /// Where it leads, and so who wrote what arrives. `None`: the server does not say.
    pub(super) process: Option<Process>,
    pub(super) messages: Receiver<Message>,
    pub(super) changes: Receiver<Invalidation>,
}

pub(super) async fn open(shared: &Shared) -> Result<Live, Shut> {
    let client = connection::client(&shared.endpoint, &shared.tuning, BUFFER, None);
    let client = client.map_err(Shut::Failed)?;
    let (messages, changes) = (client.message_rx(), client.invalidation_rx());
    let opened = Connection::open(client, shared.tuning.connect_timeout, &shared.prefix).await;
    // A log-in that is denied is no matter of pub/sub.
    let connection = opened.map_err(Shut::Failed)?;
    // First: one that has subscribed may do nothing else.
    let within = shared.tuning.command_timeout;
    connection::name(&connection.client, &shared.name, within).await;
    let identity = connection::identity(&connection.client, within).await;
    let process = identity.as_ref().and_then(Identity::process);
    shared.sender.channel.lead_to(process);
    shared.ear.set(identity);
    confirm(shared, &connection.client).await.map_err(|fault| {
        if fault.why == Why::Denied || is_unknown(&fault) {
            Shut::Refused(fault)
        } else {
            Shut::Failed(fault)
        }
    })?;
    tracing::debug!(server = shared.address(), "the push connection stands");
    Ok(Live { connection, process, messages, changes })
}

/// The server does not know the command that it was sent.
fn is_unknown(fault: &Fault) -> bool {
    fault.why == Why::Protocol && fault.text.starts_with("ERR")
}

/// Subscribes, and returns when the server has done it. fred answers as soon as the command is
/// written, so a PING behind it is the barrier. A denial of SUBSCRIBE comes as the PING's reply, and
/// leaves one reply too many on the connection: an error here ends the connection.
pub(super) async fn confirm(shared: &Shared, client: &Client) -> Result<(), Fault> {
    let subscribed = client.subscribe(shared.sender.channel.name(shared.sender.channel.process())).await;
    subscribed.map_err(|error| fault(&error, &shared.prefix))?;
    let pong = connection::send(client, "PING", Vec::new(), shared.tuning.command_timeout).await;
    pong.map(drop).map_err(|error| fault(&error, &shared.prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_that_is_unknown_is_no_passing_fault() {
        for (why, text, is) in [
            (Why::Protocol, "ERR unknown command 'SUBSCRIBE'", true),
            (Why::Protocol, "the reply is no text", false),
            (Why::Unavailable, "ERR", false),
        ] {
            assert_eq!(is_unknown(&Fault::new(why, text, false)), is, "{text}");
        }
    }
}
