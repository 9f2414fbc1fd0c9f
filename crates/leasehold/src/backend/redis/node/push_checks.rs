//! Confirms that the push connection is subscribed and alive.

use std::time::Duration;

use fred::error::{Error, ErrorKind};
use futures_util::future::join;
use tokio::time::{sleep, timeout};

use super::state::NodeState;
use crate::backend::redis::conn::Client;

/// Subscribes, and waits for the server to confirm it. The connection must be closed after an error.
///
/// fred returns as soon as `SUBSCRIBE` is written, so a `PING` serves as the barrier. A refusal arrives as the
/// reply to that `PING`, which leaves one reply too many on the connection.
pub(super) async fn subscribe(state: &NodeState, client: &Client, limit: Duration) -> Result<(), Error> {
    let subscribed = timeout(limit, client.subscribe(vec![state.encoder.channel()]));
    // Both commands are queued at once, because fred discards a refusal that arrives before the `PING` is written.
    let (subscribed, confirmed) = join(subscribed, client.send("PING", Vec::new(), Some(limit))).await;
    subscribed.map_err(|_| Error::new(ErrorKind::Timeout, ""))??;
    confirmed.map(drop)
}

/// Pings the server. A missing reply counts only once the server has replied on a command connection, because a new
/// connection would only add to the load of a slow server.
///
/// A server that has vanished never replies. An overdue ping is therefore also reported, so that a quorum can move its
/// waiters to the next server. The connection stays open, because without it every waiter of a slow server would poll.
pub(super) async fn is_alive(state: &NodeState, client: &Client) -> bool {
    let server_replies = async {
        sleep(state.command_timeout()).await;
        state.silence.notify_one();
        while state.command("PING", Vec::new()).await.is_err() {
            sleep(state.command_timeout()).await;
        }
        // The two replies may arrive in either order.
        sleep(state.command_timeout() / 4).await;
    };
    tokio::select! {
        biased;
        reply = client.send("PING", Vec::new(), None) => reply.is_ok(),
        () = server_replies => false,
    }
}
