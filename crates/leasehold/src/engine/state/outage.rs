//! Remembers the outage of which a client has warned, so that it can log the recovery.

use parking_lot::Mutex;

use crate::backend::api::{Backend, BackendError, BackendErrorKind};
use crate::base::Keys;

/// What shows that a server works, weakest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Evidence {
    Reply,
    Hold,
}

/// The lock of the latest warning, and the evidence that ends its outage.
#[derive(Default)]
pub(crate) struct ReportedOutage(Mutex<Option<(Keys, Evidence)>>);

impl ReportedOutage {
    pub(crate) fn begin(&self, keys: &Keys, error: &BackendError) {
        // A primary that lacks its replicas still replies that a lock is busy.
        let needed =
            if error.kind == BackendErrorKind::Unacknowledged { Evidence::Hold } else { Evidence::Reply };
        *self.0.lock() = Some((keys.clone(), needed));
    }

    pub(crate) fn is_ongoing(&self) -> bool {
        self.0.lock().is_some()
    }

    /// Returns `true`, once, if `evidence` from the server of `keys` ends the outage. In a cluster, the other shards keep
    /// replying during the outage of one.
    pub(crate) fn try_end(&self, backend: &dyn Backend, keys: &Keys, evidence: Evidence) -> bool {
        let has_ended = |(failed, needed): &mut (Keys, Evidence)| {
            evidence >= *needed && backend.address_of(failed) == backend.address_of(keys)
        };
        self.0.lock().take_if(has_ended).is_some()
    }
}
