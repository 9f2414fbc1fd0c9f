//! The task of one leader, which publishes its value again if a failover or a failed request has lost it.
//!
//! A *leader* is the holder of an election's lock. Its *value* is a string that is stored with the hold for observers
//! to read. `proclaim` writes that value, and `observe` reads the lock together with it.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tracing::debug;

use crate::base::HoldState;
use crate::engine::context::Context;
use crate::engine::ops::confirm::proclaim;
use crate::engine::ops::watch::observe;
use crate::engine::state::{Record, RequestKind};
use crate::types::Error;

/// The value that a leader wants to publish. The task that writes it to the server holds the mutex until the reply, so
/// that an older value does not overwrite a newer one.
pub(crate) type LeaderValue = Arc<Mutex<String>>;

/// Checks the value after each `interval`, until the hold ends.
pub(crate) async fn run(context: Arc<Context>, record: Arc<Record>, value: LeaderValue, interval: Duration) {
    // `record` is the state that the hold's guards share, and `states` receives each change of it.
    let mut states = record.states(context.now());
    let ended = async {
        let _ = states.wait_for(|state| matches!(state, HoldState::Lost(_) | HoldState::Released)).await;
    };
    let check = async {
        loop {
            tokio::time::sleep(interval).await;
            if let Err(error) = restore(&context, &record, &value).await {
                debug!(election = record.keys.name(), %error, "cannot check the leader's value");
            }
        }
    };
    tokio::select! {
        biased;
        () = ended => {}
        () = check => {}
    }
}

/// Publishes the leader's value again if the server has a different one. It reads first, because even a write of the
/// same value would make every observer read the lock again, and stop the server from reporting the key's next change
/// to this client.
async fn restore(context: &Context, record: &Record, value: &LeaderValue) -> Result<(), Error> {
    let in_flight = context.begin_request(RequestKind::LeaderValue, &record.keys).await;
    // `None` if the lock has no holder, or its holder has no value.
    let published = observe(context, &record.keys).await?.value;
    // A caller's `proclaim` may keep the mutex for any time, which must not delay the checks of other leaders.
    drop(in_flight);
    let value = value.lock().await;
    if published.as_ref() != Some(&*value) {
        // This is safe even if the lock is free or has another holder. The script writes only if this owner holds the
        // lock, and otherwise `proclaim` ends the hold as lost.
        proclaim(context, record, &value).await?;
    }
    Ok(())
}
