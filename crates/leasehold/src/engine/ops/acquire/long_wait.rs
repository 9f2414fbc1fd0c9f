//! Logs that the same holds have blocked a call for a minute. `state/waitlist/long_wait` decides when.

use tracing::warn;

use super::acquisition::Acquisition;
use crate::backend::api::HoldSummary;
use crate::base::{Kind, OwnerId};
use crate::engine::state::Table;
use crate::engine::state::waitlist::Blocker;

/// A warning that a call must log, after it has unlocked the table.
#[must_use]
pub(super) struct LongWait(Blocker);

impl LongWait {
    pub(super) fn take(acquisition: &Acquisition<'_>, table: &mut Table) -> Option<Self> {
        let Acquisition { context, spec, owner, started, .. } = *acquisition;
        let may_warn = || table.long_wait_warnings.count(&spec.keys, context.now());
        table.waitlist.take_long_wait(owner.count, started, may_warn).map(Self)
    }

    pub(super) fn log(self, acquisition: &Acquisition<'_>) {
        let is_exclusive = acquisition.spec.keys.kind() == Kind::Lock;
        let is_own = |owner: OwnerId| owner.client == acquisition.owner.client;
        let cause = match self.0 {
            Blocker::One(busy) if is_exclusive && busy.holder_id().is_some_and(is_own) => format!(
                "holder: the lock is {busy}; the holder is this client, so if its work awaits this call, use `Held::scope`"
            ),
            Blocker::One(busy) => format!("holder: the lock is {busy}"),
            Blocker::Several(HoldSummary { count, oldest, .. }) => {
                format!("{count} holds: the oldest is held by {oldest}")
            }
        };
        warn!(
            target: "leasehold::long_wait",
            lock = acquisition.spec.keys.name(),
            "a call has waited over a minute for the same {}", cause.escape_debug()
        );
    }
}
