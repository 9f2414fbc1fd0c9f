//! The task that moves a client's waiters away from a server that has stopped replying.
//!
//! A waiter moves when its recheck finds its leader unavailable. If no majority replies, as when the client's own network
//! stalls, that recheck would queue the waiter on every server in turn. At the next release, the servers would then grant the
//! lock to different waiters. So a node only reports its silence, and this task causes the recheck once a majority replies.
//!
//! A waiter that has moved stays in its former queue, because a late request to leave it could remove a vote.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::time::sleep;
use tracing::debug;

use super::fan_out::{Replies, probe};
use super::state::QuorumState;
use crate::backend::api::Push;
use crate::base::Keys;
use crate::types::Seen;

/// The pause after the first check that finds no majority. It doubles after each further one.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(2);

/// Runs until the quorum is closed.
pub(super) async fn run(quorum: Arc<QuorumState>, probe_key: Keys) {
    let connector = &quorum.connector;
    let handle_reports = async {
        loop {
            connector.silence.notified().await;
            let needs_recheck = wait_for_majority(&quorum, &probe_key).await;
            // The recheck also covers the reports that have arrived meanwhile.
            let _ = connector.silence.notified().now_or_never();
            if needs_recheck {
                connector.pushes.notify(Push::Missed);
            }
        }
    };
    quorum.closed.run_until_cancelled(handle_reports).await;
}

/// Waits until a majority replies. Returns `false` if no call is waiting any more.
async fn wait_for_majority(quorum: &Arc<QuorumState>, probe_key: &Keys) -> bool {
    // This includes a server that has replied just now, because a busy client has such replies from before any stall.
    let probe_all = || probe(quorum, quorum.all(), probe_key, quorum.connector.config.command_timeout);
    let mut pause = FIRST_PAUSE;
    while quorum.connector.pushes.has_waiters() {
        if has_majority(quorum, &mut probe_all()).await {
            // The leader may return just after the others, and have missed its probe. It would then still be skipped, so
            // every server gets a whole command timeout to reply to another one.
            let mut replies = probe_all();
            if has_majority(quorum, &mut replies).await {
                while replies.next().await.is_some() {}
                return true;
            }
        }
        debug!(?pause, "no majority of the quorum replies, so the waiters stay in their queues");
        sleep(pause).await;
        pause = (pause * 2).min(MAX_PAUSE);
    }
    false
}

/// Reads results until a majority has replied, or none is left. A refused command counts as a reply.
async fn has_majority(quorum: &QuorumState, replies: &mut Replies<Seen>) -> bool {
    let mut replied = 0;
    while replied < quorum.majority {
        match replies.next().await {
            Some((_, Err(error))) if error.may_recover() => {}
            Some(_) => replied += 1,
            None => return false,
        }
    }
    true
}
