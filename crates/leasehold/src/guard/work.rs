//! Records that work is executing under holds, so that closing the client does not release them meanwhile.

use super::held::Held;
use crate::engine::{self, IfAbandoned, WorkKind};

/// Marks holds as in use until it is dropped. It must be dropped after the work, and before the guards.
#[must_use]
pub(crate) struct Executing {
    holds: Vec<Held>,
    kind: WorkKind,
    /// What happens if this is dropped without a call to [`finish`](Self::finish).
    if_abandoned: Option<IfAbandoned>,
}

impl Executing {
    /// The caller must check that the holds are still held *after* this call, because the client may be closing.
    pub(crate) fn begin(holds: Vec<Held>, kind: WorkKind, if_abandoned: Option<IfAbandoned>) -> Self {
        for held in &holds {
            held.record.usage().begin_work(kind);
        }
        Self { holds, kind, if_abandoned }
    }

    /// Records that the work has completed, or was dropped because of a loss.
    pub(crate) fn finish(mut self) {
        self.if_abandoned = None;
    }

    /// Records that the work was dropped because one of its holds was lost. The others then cancel their tokens too.
    pub(super) fn interrupt(mut self) {
        self.if_abandoned = Some(IfAbandoned::Release);
    }
}

impl Drop for Executing {
    fn drop(&mut self) {
        let mut abandoned = self.if_abandoned;
        if std::thread::panicking() {
            // A panic is reported anyway, and `run_spawned` would not have prevented it.
            abandoned = abandoned.map(|_| IfAbandoned::Release);
        }
        for Held { driver, record, .. } in &self.holds {
            if abandoned.is_some() {
                let mut usage = record.usage();
                usage.abandoned = usage.abandoned.max(abandoned);
            }
            engine::end_work(&driver.context, record, self.kind);
        }
    }
}
