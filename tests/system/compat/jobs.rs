//! A client of 0.4.0 or later and the current client share the attempts, results, stops and pauses of a job.

use std::time::Duration;

use leasehold::{ErrorKind, JobStatus, Lock, Outcome, Schedule, Slot, SlotState, StopOutcome};

use crate::compat::Pair;
use crate::compat::old::{FixedSlot, JobSlot, OldClient, Resource, Retry, StartReply};
use crate::compat::slots::{close, micros, refusal, skip, start};
use crate::compat::snapshot::Snapshot;

const HOUR: Duration = Duration::from_secs(3_600);

/// The lock of a job, as each client names it.
struct Job {
    old: OldClient,
    resource: Resource,
    lock: Lock,
}

impl Job {
    async fn per_release(test: impl AsyncFn(Self)) {
        Self::since("0.4.0", test).await;
    }

    async fn since(version: &str, test: impl AsyncFn(Self)) {
        Pair::each_of(Snapshot::since(version), async |Pair { old, new, .. }| {
            test(Self { old, resource: Resource::lock("job"), lock: new.lock("job").unwrap() }).await;
        })
        .await;
    }

    /// Lets the old client start an attempt and release the lock without a result.
    async fn old_start(&mut self, slot: &JobSlot) -> StartReply {
        let (owner, _) = self.old.acquire(&self.resource).await;
        let reply = self.old.start(&owner, slot).await;
        assert!(self.old.release(&owner).await);
        reply
    }

    /// Lets the old client run a slot successfully.
    async fn old_close(&mut self, slot: &JobSlot) {
        let (owner, _) = self.old.acquire(&self.resource).await;
        self.old.start(&owner, slot).await.attempt();
        self.old.succeed(&owner, slot).await.success();
        assert!(self.old.release(&owner).await);
    }

    async fn status(&self) -> JobStatus {
        self.lock.job_status().await.unwrap().unwrap()
    }
}

/// Returns the occurrence at 02:00 in Berlin on a day of January 2020, as each client names it.
fn night(day: u32, attempts: u32) -> (JobSlot, Slot) {
    let time = humantime::parse_rfc3339(&format!("2020-01-{day:02}T01:00:00Z")).unwrap();
    let mut old_slot = JobSlot::nightly(micros(time), 3_600);
    old_slot.attempts = attempts;
    let slot = Slot::cron(Schedule::new("0 2 * * *", "Europe/Berlin").unwrap());
    (old_slot, slot.attempts(attempts).unwrap().retry_after(Duration::ZERO).unwrap().at(time))
}

#[tokio::test]
async fn attempts_of_both_versions_count_towards_one_limit() {
    Job::per_release(async |mut job| {
        let (mut old_slot, slot) = night(1, 3);
        let first = job.old_start(&old_slot).await.attempt();
        assert_eq!((first.number, first.retry), (1, Retry::AfterMs(0)));

        let (guard, _, second) = start(&job.lock, &slot).await;
        assert_eq!(second.number(), 2);
        let seen = job.old.records(&job.resource, &old_slot).await.attempts.running.unwrap();
        assert_eq!((seen.number, seen.owner, seen.retry), (2, guard.owner_id(), Retry::AfterMs(0)));
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);

        let third = job.old_start(&old_slot).await.attempt();
        assert_eq!((third.number, third.retry), (3, Retry::Exhausted));
        assert_eq!(refusal(&job.lock, &slot).await, ErrorKind::Exhausted);
        assert!(matches!(job.old_start(&old_slot).await, StartReply::Refused));
        assert_eq!(job.status().await.lost_runs(), 1);

        // A forced attempt exceeds the limit, and the run stays counted once.
        old_slot.force = true;
        job.old_close(&old_slot).await;
        assert_eq!(skip(&job.lock, &slot).await.attempt(), 4);
        assert_eq!(job.status().await.lost_runs(), 1);
    })
    .await;
}

#[tokio::test]
async fn each_version_reads_the_results_of_the_other() {
    Job::per_release(async |mut job| {
        let (mut old_slot, slot) = night(1, 2);
        old_slot.retry_after_ms = 3_600_000;
        let attempt = job.old_start(&old_slot).await.attempt();
        job.old.fail(&job.resource, &old_slot, &attempt, "old | é", Some(3)).await;
        let status = job.status().await;
        let failure = status.last_failure().unwrap();
        assert_eq!((failure.error(), failure.exit_code()), (Some("old | é"), Some(3)));
        assert!(status.is_retry_due());
        assert_eq!(refusal(&job.lock, &slot.clone().retry_after(HOUR).unwrap()).await, ErrorKind::TooSoon);

        let (guard, open, attempt) = start(&job.lock, &slot).await;
        open.record_failure(&attempt, "new | é", Some(4)).await.unwrap();
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        let seen = job.old.records(&job.resource, &old_slot).await.job;
        assert_eq!((seen.error.as_deref(), seen.exit_code), (Some("new | é"), Some(4)));
        assert_eq!((seen.failure.unwrap().retry, seen.is_failing, seen.lost), (Retry::Exhausted, true, 1));

        let (old_slot, slot) = night(2, 1);
        job.old_close(&old_slot).await;
        assert_eq!(skip(&job.lock, &slot).await.holder().label(), Some("old-label"));
        let status = job.status().await;
        assert_eq!((status.is_failed(), status.lost_runs()), (false, 1));

        let (old_slot, slot) = night(3, 1);
        let success = close(&job.lock, &slot).await;
        let reply = job.old_start(&old_slot).await;
        assert!(matches!(&reply, StartReply::Closed(seen) if seen.token == success.token()), "{reply:?}");
    })
    .await;
}

/// Neither holder reports a result, so only the client that asks can mark the attempt.
#[tokio::test]
async fn a_run_that_the_other_version_has_stopped_is_not_repeated_by_an_old_loop() {
    Job::per_release(async |mut job| {
        let (mut old_slot, slot) = night(1, 3);
        old_slot.by_loop = true;
        let (guard, ..) = start(&job.lock, &slot).await;
        job.old.stop_job(&job.resource, &guard.owner_id(), "a%20b").await;
        guard.confirm().await.unwrap();
        assert_eq!(guard.stop_reason(), Some("a b"));
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        let status = job.status().await;
        assert_eq!((status.is_retry_due(), status.lost_runs()), (false, 1));
        assert!(matches!(job.old_start(&old_slot).await, StartReply::Refused));

        let (mut old_slot, _) = night(2, 3);
        old_slot.by_loop = true;
        let owner = job.old.acquire_stoppable(&job.resource).await;
        job.old.start(&owner, &old_slot).await.attempt();
        let outcome = job.lock.request_stop(&job.lock.inspect().await.unwrap(), "why").await;
        assert_eq!(outcome.unwrap(), StopOutcome::Requested);
        let seen = job.old.records(&job.resource, &old_slot).await.attempts.running.unwrap();
        assert_eq!(seen.retry, Retry::Stopped);
        assert!(job.old.release(&owner).await);
        assert!(matches!(job.old_start(&old_slot).await, StartReply::Refused));
        assert_eq!(job.status().await.lost_runs(), 2);
    })
    .await;
}

#[tokio::test]
async fn the_old_client_reads_a_granted_retry_and_makes_one_attempt() {
    Job::per_release(async |mut job| {
        let (mut old_slot, slot) = night(1, 1);
        // A crash, and then a forced attempt beyond the limit that is stopped.
        job.old_start(&old_slot).await.attempt();
        let (guard, open, attempt) = start(&job.lock, &slot.clone().force()).await;
        job.old.stop_job(&job.resource, &guard.owner_id(), "why").await;
        open.record_failure(&attempt, "stopped", None).await.unwrap();
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        assert!(matches!(job.old_start(&old_slot).await, StartReply::Refused));

        assert!(job.lock.retry_job(None).await.unwrap().is_some());
        let seen = job.old.records(&job.resource, &old_slot).await.job;
        assert_eq!((seen.failure.unwrap().number, seen.is_failing, seen.lost), (2, true, 1));
        assert_eq!(seen.error.as_deref(), Some("stopped"));
        job.old_start(&old_slot).await.attempt();
        assert!(matches!(job.old_start(&old_slot).await, StartReply::Refused));
        assert_eq!(refusal(&job.lock, &slot).await, ErrorKind::Exhausted);

        // That attempt has reported no result.
        assert!(job.lock.retry_job(None).await.unwrap().is_some());
        old_slot.by_loop = true;
        job.old_close(&old_slot).await;
        let status = job.status().await;
        assert_eq!((status.is_failed(), status.lost_runs()), (false, 1));
    })
    .await;
}

#[tokio::test]
async fn each_version_continues_the_count_after_a_retry_that_the_other_has_granted() {
    Job::since("0.6.0", async |mut job| {
        let (old_slot, slot) = night(1, 1);
        let first = job.old_start(&old_slot).await.attempt();
        job.old.fail(&job.resource, &old_slot, &first, "old", None).await;
        assert_eq!(job.old.granted_retry(&job.resource, &first).await, None);
        assert!(job.lock.retry_job(None).await.unwrap().is_some());
        assert_eq!(job.old.granted_retry(&job.resource, &first).await, Some(1));
        assert_eq!(job.old_start(&old_slot).await.attempt().number, 2);
        assert_eq!(refusal(&job.lock, &slot).await, ErrorKind::Exhausted);

        // That attempt has reported no result.
        let second = job.old.records(&job.resource, &old_slot).await.job.running.unwrap();
        assert_eq!(job.old.retry(&job.resource, &second).await, Some(2));
        assert_eq!(job.status().await.last_failure().unwrap().attempt().number(), 2);
        let (guard, open, attempt) = start(&job.lock, &slot).await;
        assert_eq!(attempt.number(), 3);
        open.record_failure(&attempt, "new", None).await.unwrap();
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);

        // A repeated request grants no second attempt.
        assert_eq!(job.old.retry(&job.resource, &second).await, None);
        assert_eq!(refusal(&job.lock, &slot).await, ErrorKind::Exhausted);

        let third = job.old.records(&job.resource, &old_slot).await.job.failure.unwrap();
        assert_eq!(job.old.retry(&job.resource, &third).await, Some(3));
        assert_eq!(close(&job.lock, &slot).await.attempt(), 4);
        let status = job.status().await;
        assert_eq!((status.is_failed(), status.lost_runs()), (false, 1));
    })
    .await;
}

#[tokio::test]
async fn the_old_client_makes_its_first_attempt_at_once_after_work_that_could_not_start() {
    Job::since("0.7.0", async |mut job| {
        let (mut old_slot, slot) = night(1, 1);
        old_slot.retry_after_ms = 3_600_000;
        let SlotState::Open(open) = job.lock.check_slot(&slot).await.unwrap() else {
            panic!("the slot is closed")
        };
        open.record_failure(&open.unstarted_attempt(), "not found", Some(127)).await.unwrap();
        let seen = job.old.records(&job.resource, &old_slot).await.attempts;
        assert_eq!((seen.failure.unwrap().number, seen.exit_code), (0, Some(127)));
        assert_eq!(job.old_start(&old_slot).await.attempt().number, 1);
    })
    .await;
}

#[tokio::test]
async fn the_new_client_reads_the_nested_attempts_of_the_old_one() {
    Job::since("0.13.2", async |mut job| {
        let named = |name| (JobSlot::new(&FixedSlot::named(name)), Slot::named(name).unwrap());
        let (old_sent, sent) = named("sent");
        let (old_failed, failed) = named("failed");
        let (outer_slot, _) = night(1, 1);
        let (owner, _) = job.old.acquire(&job.resource).await;
        let outer = job.old.start(&owner, &outer_slot).await.attempt();

        job.old.set_nested(true);
        job.old.start(&owner, &old_sent).await.attempt();
        job.old.succeed(&owner, &old_sent).await.success();
        let attempt = job.old.start(&owner, &old_failed).await.attempt();
        job.old.fail(&job.resource, &old_failed, &attempt, "nested", None).await;
        job.old.set_nested(false);
        job.old.fail(&job.resource, &outer_slot, &outer, "outer", None).await;
        assert!(job.old.release(&owner).await);

        let status = job.status().await;
        assert_eq!(status.last_failure().unwrap().error(), Some("outer"));
        assert!(status.last_success().is_none(), "{status:?}");
        assert_eq!(skip(&job.lock, &sent).await.attempt(), 1);
        assert_eq!(close(&job.lock, &failed).await.attempt(), 2);
    })
    .await;
}

#[tokio::test]
async fn each_version_obeys_and_ends_a_pause_of_the_other() {
    Job::per_release(async |mut job| {
        let named = |name| (JobSlot::new(&FixedSlot::named(name)), Slot::named(name).unwrap());
        let (old_slot, slot) = named("first");
        job.old_start(&old_slot).await.attempt();

        job.old.pause_job(&job.resource, "old | é", Some(3_600_000), false).await;
        let status = job.status().await;
        let pause = status.pause().unwrap();
        assert_eq!((pause.reason(), pause.until()), ("old | é", Some(pause.since() + HOUR)));
        assert_eq!(refusal(&job.lock, &slot).await, ErrorKind::Paused);
        assert!(job.lock.resume_job().await.unwrap());
        job.old_close(&old_slot).await;

        let (old_slot, slot) = named("second");
        job.lock.pause_job("new | é", None).await.unwrap();
        let since = micros(job.status().await.pause().unwrap().since());
        let seen = job.old.records(&job.resource, &old_slot).await.job.pause.unwrap();
        assert_eq!((&*seen.reason, seen.since_us, seen.until_us), ("new | é", since, None));
        assert!(matches!(job.old_start(&old_slot).await, StartReply::Refused));
        assert!(job.old.resume_job(&job.resource).await);
        close(&job.lock, &slot).await;
    })
    .await;
}

/// The difference is more than the two hours within which a client can estimate an offset that is not recorded.
#[tokio::test]
async fn the_new_client_uses_the_zone_offsets_of_the_old_one() {
    Job::per_release(async |mut job| {
        let at_offset_of_five_hours = humantime::parse_rfc3339("2020-01-01T21:00:00Z").unwrap();
        job.old_close(&JobSlot::nightly(micros(at_offset_of_five_hours), 5 * 3_600)).await;
        let (_, slot) = night(2, 1);
        assert_eq!(skip(&job.lock, &slot).await.slot_name().unwrap(), "2020-01-01T21:00:00Z");
    })
    .await;
}
