//! Cleans up after processes that have died: reaps orphaned processes, and releases an orphaned hold.

use std::convert::Infallible;

use leasehold::SeenHold;
use nix::unistd::Pid;
use tracing::warn;

use super::ipc::HoldId;
use super::process_tree;
use crate::exit::Failure;
use crate::log::SCHEDULE;
use crate::settings::Settings;
use crate::signals::Signals;
use crate::{connect, evict};

/// Reaps the supervisor's children other than the watchdog. As PID 1 it inherits every orphan that is not part
/// of the job, such as those of `docker exec`.
pub(super) async fn reap(watchdog: Pid) -> Infallible {
    if let Ok(exits) = Signals::child_exits() {
        // If the watchdog dies, the children include the job, whose PID must stay reserved until it is killed.
        while process_tree::exit_status(watchdog).is_none() {
            process_tree::reap_except(watchdog);
            if exits.next().await.is_err() {
                break;
            }
        }
    }
    std::future::pending().await
}

/// Releases the hold of a supervisor that was killed. The watchdog calls this after the job has exited, so
/// that waiters need not wait for the lease to expire.
pub(super) fn release_hold(settings: &Settings, name: &str, hold_id: &HoldId) {
    warn!(target: SCHEDULE, lock = name, "the process that held {name} was killed, so its job was terminated if it still ran");
    let same = |hold: &&SeenHold| {
        (hold.holder().owner(), hold.holder().token()) == (hold_id.owner.as_str(), hold_id.token)
    };
    // If the result is `Changed`, the hold has already ended.
    let release = async {
        let client = connect::client(settings).await?;
        let seen = client.inspect(name).await?;
        if let Some(hold) = seen.holds().iter().find(same) {
            let _ = evict::release_hold(&client, &seen, hold).await?;
        }
        Ok::<_, Failure>(())
    };
    if let Err(failure) = crate::runtime::runtime().and_then(|runtime| runtime.block_on(release)) {
        warn!("cannot release {name}, which stays held until its lease expires: {}", failure.text);
    }
}
