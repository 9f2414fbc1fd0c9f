//! Instances of a service whose nightly job is about to be due.

use std::time::{Duration, Instant, UNIX_EPOCH};

use leasehold::{Schedule, Slot};
use leasehold_testkit::eventually;

use crate::instance::Instance;
use crate::setup::Setup;
use crate::work::Run;
use crate::{Program, TIMEOUT};

pub(crate) const JOB: &str = "lock:report";
const RETRY_DELAY: Duration = Duration::from_secs(2);

/// Three instances of a service, and the only occurrence of their job. A later one would hide a lost run.
pub(crate) struct Night {
    pub(crate) instances: Vec<Instance>,
    pub(crate) setup: Setup,
    pub(crate) slot: String,
}

impl Night {
    pub(crate) async fn start(program: Program) -> Self {
        let mut setup = Setup::new().await;
        setup.set("PAGES", "1");
        Self::start_in(setup, program).await
    }

    pub(crate) async fn start_in(mut setup: Setup, program: Program) -> Self {
        let slot = register_occurrence(&mut setup).await;
        setup.set("RETRY_SECONDS", RETRY_DELAY.as_secs().to_string());
        // As in a container with one CPU.
        setup.set("TOKIO_WORKER_THREADS", "1");
        Self { instances: (0..3).map(|_| setup.start(program)).collect(), setup, slot }
    }

    pub(crate) async fn attempt(&self) -> Run {
        self.setup.work.started(&self.slot).await
    }

    /// Lets an attempt fail, and returns the next.
    pub(crate) async fn retry_of(&self, attempt: Run) -> Run {
        let before_failure = Instant::now();
        attempt.fail().await;
        let retry = self.attempt().await;
        let delay = before_failure.elapsed();
        assert!(delay >= RETRY_DELAY, "the retry started after only {delay:?}");
        retry
    }

    pub(crate) fn take_instance_of(&mut self, attempt: &Run) -> Instance {
        let index = self.instances.iter().position(|instance| instance.id() == attempt.process);
        self.instances.remove(index.unwrap())
    }

    /// Checks that the one success of the test is recorded, and that no instance repeats it.
    pub(crate) async fn assert_succeeded_once(&self) {
        eventually("the job has ended", TIMEOUT, async || self.setup.is_free(JOB).await).await;
        let success = self.setup.client.lock(JOB).unwrap().last_success().await.unwrap();
        assert_eq!(success.and_then(|success| success.slot_name()).as_ref(), Some(&self.slot));
        self.setup.work.assert_none_starts().await;
    }
}

/// Registers a daily schedule that is about to be due, and returns that slot. An instance runs it even if it starts late.
async fn register_occurrence(setup: &mut Setup) -> String {
    let lock = setup.client.lock(JOB).unwrap();
    for lead in 1..60 {
        let now: u64 = setup.server.admin().await.call(&["TIME"]).await.array()[0].text().parse().unwrap();
        let due = now + lead;
        let expression = format!("{} {} {} * * *", due % 60, due / 60 % 60, due / 3600 % 24);
        let job = lock.register_job(&Slot::cron(Schedule::new(&expression, "UTC").unwrap())).await.unwrap();
        let due = UNIX_EPOCH + Duration::from_secs(due);
        // If that time passed before the registration, the job is due only tomorrow.
        if job.next_occurrence() == Some(due) {
            setup.set("SCHEDULE", expression);
            return format!("{:.0}", jiff::Timestamp::try_from(due).unwrap());
        }
    }
    panic!("every registration was too late");
}
