//! The task of one leader, which restores its value if a failover has kept the hold but lost the value.

use std::sync::Arc;
use std::time::Duration;

use tracing::debug;

use crate::base::HoldState;
use crate::engine::context::Context;
use crate::engine::ops::confirm::proclaim;
use crate::engine::ops::watch::observe;
use crate::engine::state::Record;
use crate::types::Error;

/// Checks the value after each `interval`, until the hold ends.
pub(crate) async fn run(context: Arc<Context>, record: Arc<Record>, value: String, interval: Duration) {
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
        () = ended => {}
        () = check => {}
    }
}

/// Reads first, because a write would notify every observer and end the tracking of the key.
async fn restore(context: &Context, record: &Record, value: &str) -> Result<(), Error> {
    if observe(context, &record.keys).await?.value.is_none() {
        proclaim(context, record, value).await?;
    }
    Ok(())
}
