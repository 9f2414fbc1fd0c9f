//! Logs that one hold has blocked a call for a minute. `state/waitlist/long_wait` decides when.

use tracing::warn;

use super::acquisition::Acquisition;
use crate::base::OwnerId;
use crate::engine::state::Table;
use crate::types::{Busy, Holder};

/// A warning that a call must log, after it has unlocked the table.
#[must_use]
pub(super) struct LongWait(Busy);

impl LongWait {
    pub(super) fn take(acquisition: &Acquisition<'_>, table: &mut Table) -> Option<Self> {
        let Acquisition { context, spec, owner, started, .. } = *acquisition;
        let may_warn = || table.long_wait_warnings.count(&spec.keys, context.now());
        table.waitlist.take_long_wait(owner.count, started, may_warn).map(Self)
    }

    pub(super) fn log(self, acquisition: &Acquisition<'_>) {
        let Self(busy) = self;
        let holder = busy.holder().and_then(Holder::client);
        let owner = holder.and_then(|holder| holder.owner().parse::<OwnerId>().ok());
        let advice = if owner.is_some_and(|owner| owner.client == acquisition.owner.client) {
            "; the holder is this client, so if its work awaits this call, use `Held::scope`"
        } else {
            ""
        };
        warn!(
            target: "leasehold::long_wait",
            lock = acquisition.spec.keys.name(),
            "a call has waited over a minute for the same holder: the lock is {busy}{advice}"
        );
    }
}
