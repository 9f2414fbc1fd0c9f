//! Logs why a waiter retries. A call without a time limit returns no error, so nothing else tells the user.

use tracing::{debug, warn};

use super::acquisition::Acquisition;
use crate::backend::api::{BackendError, BackendErrorKind};

/// The first retry at which a call warns about its lease. A pause of the client or the server can explain the earlier ones.
const WARN_OF_LEASE_FROM: u32 = 3;

pub(super) fn log_failed_request(acquisition: &Acquisition<'_>, error: &BackendError, retry: u32) {
    let Acquisition { context, spec, owner, .. } = *acquisition;
    let lock = spec.keys.name();
    // The number of calls that have begun to retry since the last warning, if another warning is due.
    let calls = if retry == 0 {
        context.outage_retries.lock().count(context.now())
    } else if context.outage.is_ongoing() {
        None
    } else {
        // The log reports no outage, but this call is still failing. Log any warning that the rate limit has delayed.
        context.outage_retries.lock().take_due(context.now())
    };
    if let Some(calls) = calls {
        warn!(lock, %owner, calls, fault = %error, "the server is unavailable; retrying");
        context.outage.begin(&spec.keys, error);
    } else {
        debug!(lock, %owner, fault = %error, retry, "the server is still unavailable");
    }
}

/// Logs a hold that the replicas have not acknowledged, or of whose lease too little is left.
pub(super) fn log_unusable_hold(acquisition: &Acquisition<'_>, retry: u32) {
    let Acquisition { context, spec, .. } = *acquisition;
    if let Some(error) =
        acquisition.last_error().filter(|error| error.kind == BackendErrorKind::Unacknowledged)
    {
        log_failed_request(acquisition, &error, retry);
    } else if retry >= WARN_OF_LEASE_FROM {
        let Some(times) = context.lease_retries.lock().count(context.now()) else { return };
        warn!(
            lock = spec.keys.name(), lease = ?spec.lease, times,
            "the server's reply left less than half of the lease, so the call is retrying; if that continues, use a \
             longer lease"
        );
    }
}
