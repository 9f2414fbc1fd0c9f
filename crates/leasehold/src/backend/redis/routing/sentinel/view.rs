//! Decides which Sentinel's report to follow. Performs no I/O.
//!
//! A failover raises the epoch, so one report of a higher epoch suffices. `SENTINEL MONITOR` resets the epoch to 0, so
//! the report of a reconfigured Sentinel looks like that of one that has missed a failover. Such a report needs the
//! support of the other Sentinels.

use crate::backend::redis::conn::Address;

/// What one Sentinel says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Report {
    pub(super) epoch: u64,
    pub(super) primary: Address,
}

/// What to do about a report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// It names the current primary.
    Current,
    Follow,
    /// Follow it if the current primary does not accept writes.
    IfUnusable,
    /// It may date from before a reset of the epoch. Follow it unless only the current primary accepts writes.
    IfNoWorse,
    /// Do not follow it, for this reason.
    Ignore(&'static str),
}

#[derive(Clone, Default)]
struct Sentinel {
    /// `None` if it has not named a primary since its last error, or since the client changed its primary.
    report: Option<Report>,
    /// It has named the current primary at some time, so it has not missed the change to that primary.
    has_confirmed: bool,
}

pub(super) struct View {
    current: Option<Report>,
    /// The highest epoch that the client has followed. It exceeds the current one after a reset.
    highest_epoch: u64,
    sentinels: Vec<Sentinel>,
}

impl View {
    pub(super) fn new(sentinels: usize) -> Self {
        Self { current: None, highest_epoch: 0, sentinels: vec![Sentinel::default(); sentinels] }
    }

    /// Records the latest report of a Sentinel, or that it has none. Returns `true` if that is a change.
    pub(super) fn record(&mut self, index: usize, report: Option<&Report>) -> bool {
        let is_new = std::mem::replace(&mut self.sentinels[index].report, report.cloned()).as_ref() != report;
        if let (Some(report), Some(current)) = (report, &self.current)
            && report.primary == current.primary
        {
            self.sentinels[index].has_confirmed = true;
            let newest = self.naming(&report.primary).map(|(_, epoch)| epoch).max().unwrap_or_default();
            // The epoch falls if a majority was reset to the same primary.
            let epoch = if self.has_majority(&report.primary) { newest } else { newest.max(current.epoch) };
            self.set_current(Report { epoch, primary: report.primary.clone() });
        }
        is_new
    }

    /// Judges the report that was last recorded for a Sentinel.
    pub(super) fn judge(&self, index: usize, report: &Report) -> Verdict {
        let Some(current) = &self.current else { return Verdict::Follow };
        let has_majority = self.has_majority(&report.primary);
        let is_higher = report.epoch > current.epoch;
        let repliers = self.sentinels.iter().filter(|sentinel| sentinel.report.is_some()).count();
        // A Sentinel that never knew the current primary may just be cut off from the others.
        let is_unanimous = self.naming(&report.primary).count() == repliers
            && self.naming(&report.primary).any(|(sentinel, _)| sentinel.has_confirmed);
        if report.primary == current.primary {
            Verdict::Current
        } else if report.epoch > self.highest_epoch {
            Verdict::Follow
        } else if self.naming(&current.primary).any(|(_, epoch)| epoch > report.epoch) {
            Verdict::Ignore("another Sentinel reports the current primary with a higher epoch")
        } else if is_higher && (has_majority || self.sentinels[index].has_confirmed) {
            Verdict::IfNoWorse
        } else if has_majority && report.epoch == current.epoch {
            Verdict::Follow
        } else if has_majority || is_unanimous {
            Verdict::IfUnusable
        } else {
            Verdict::Ignore("too few Sentinels confirm it")
        }
    }

    /// Makes the reported primary the current one. Reports of any other are dropped, because they may be older.
    pub(super) fn follow(&mut self, report: &Report) {
        for sentinel in &mut self.sentinels {
            sentinel.report.take_if(|other| other.primary != report.primary);
            sentinel.has_confirmed = sentinel.report.is_some();
        }
        self.set_current(report.clone());
    }

    fn set_current(&mut self, report: Report) {
        self.highest_epoch = self.highest_epoch.max(report.epoch);
        self.current = Some(report);
    }

    /// Returns the Sentinels that report `primary`, each with its epoch.
    fn naming(&self, primary: &Address) -> impl Iterator<Item = (&Sentinel, u64)> {
        self.sentinels.iter().filter_map(move |sentinel| {
            Some((sentinel, sentinel.report.as_ref().filter(|report| report.primary == *primary)?.epoch))
        })
    }

    fn has_majority(&self, primary: &Address) -> bool {
        self.naming(primary).count() * 2 > self.sentinels.len()
    }
}

#[cfg(test)]
mod tests;
