//! Keeps hosts in different time zones from each running a job at their own local time.
//!
//! Only a schedule in the host's default zone yields. One that names its zone replaces the recorded one, which is how a
//! job moves to another zone.

use crate::calendar::Schedule;
use crate::job_records::{JobStatus, zone_rules};
use crate::primitives::Lock;
use crate::types::Error;

impl Lock {
    /// Fails if `own` is in the host's zone, and `job` has the same expression in a zone with other occurrences.
    pub(super) fn check_host_zone(&self, own: &Schedule, job: Option<&JobStatus>) -> Result<(), Error> {
        let Some(known) = job.and_then(|job| job.next_run.as_ref()) else { return Ok(()) };
        let is_other_zone = own.has_host_zone()
            && known.fingerprint != own.fingerprint()
            && own.has_local_times_of(&known.schedule);
        // The recorded times also serve for a zone that this host does not know.
        if !is_other_zone || [known.start, known.due].iter().all(|time| zone_rules::occurs(own, *time)) {
            return Ok(());
        }
        let expression = own.expression();
        let has_name = |zone: &&str| Schedule::from_record(expression, zone).is_ok();
        let zone = [&*known.zone, own.zone()].into_iter().find(has_name).unwrap_or("UTC");
        Err(self.invalid(format!(
            "the job runs at {expression:?} in {}, but this host is in {} and would run it again; name one zone on all \
             hosts, as with `--tz {zone}` or `Schedule::new({expression:?}, {zone:?})`",
            known.zone.escape_debug(),
            own.zone(),
        )))
    }
}
