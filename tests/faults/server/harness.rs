//! Runs a workload against a server, injects a fault, and checks the history.

use std::time::{Duration, Instant};

use leasehold::{Client, ErrorKind};
use leasehold_testkit::checkers::{Rule, assert_rules};
use leasehold_testkit::{Builder, Event, Relay, Server, scale_timeout};
use leasehold_tests::elections::Elections;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::Kind;
use leasehold_tests::recording::{AcquireMode, RecordingLock};
use leasehold_tests::{builder_via, busy_as_none, is_full_run, ms};
use tokio::time::sleep;

use super::workload::{PHASES, Phase, PhaseLoad, Workload};
use crate::TIMEOUT;

/// The modes in which a phase's locks are acquired. The locks cycle through this list.
const KINDS: [&[Kind]; 3] = [&[Kind::Lock], &[Kind::Reader, Kind::Writer], &[Kind::Permit, Kind::Permits]];

/// The setup of a test for one fault in docs/failures.md, and the effects that the fault may have.
pub(crate) struct FaultTest {
    server: Builder,
    allowed_errors: Vec<ErrorKind>,
    may_lose_holds: bool,
    long_lease: Option<Duration>,
}

impl FaultTest {
    /// Creates a test on a dedicated server with this configuration.
    pub(crate) fn on(server: Builder) -> Self {
        let allowed_errors = vec![ErrorKind::Unavailable, ErrorKind::TimedOut];
        Self { server: server.dedicated(), allowed_errors, may_lose_holds: false, long_lease: None }
    }

    /// Allows calls to fail with `kind`, in addition to `Unavailable` and `TimedOut`.
    pub(crate) fn allow_error(mut self, kind: ErrorKind) -> Self {
        self.allowed_errors.push(kind);
        self
    }

    /// Skips the mutual exclusion check, for faults that lose keys. Fencing is still checked.
    pub(crate) fn allow_two_holders(mut self) -> Self {
        self.may_lose_holds = true;
        self
    }

    /// The holds of [`Phase::Holding`] get this lease, and must survive the fault.
    pub(crate) fn require_holds_survive(mut self, lease: Duration) -> Self {
        self.long_lease = Some(lease);
        self
    }

    /// Injects `fault` while all phases run together. With `CI_FULL=1`, also injects it into each phase
    /// alone.
    pub(crate) async fn run(self, fault: impl AsyncFn(&mut Harness)) {
        self.run_phases(&PHASES, &fault).await;
        if is_full_run() {
            for phase in PHASES {
                self.run_phases(&[phase], &fault).await;
            }
        }
    }

    async fn run_phases(&self, phases: &[Phase], fault: &impl AsyncFn(&mut Harness)) {
        let mut harness = Harness::start(self.server.clone().start().await, phases, self.long_lease).await;
        harness.wait_for_progress().await;
        fault(&mut harness).await;
        harness.workload.recorder.record("", Event::FaultsEnded);
        harness.wait_for_progress().await;
        harness.finish(self, phases).await;
    }
}

/// A running workload, and the means to inject faults.
pub(crate) struct Harness {
    pub(crate) server: Server,
    pub(crate) relay: Relay,
    pub(crate) inspector: Inspector,
    workload: Workload,
    /// Runs beside the workload in every phase.
    elections: Elections,
    clients: Vec<Client>,
    /// A client that stays unused until the fault is over.
    idle: Client,
    /// The names of the workload's locks.
    names: Vec<String>,
}

impl Harness {
    async fn start(server: Server, phases: &[Phase], long_lease: Option<Duration>) -> Self {
        let relay = Relay::to(&server);
        let connect =
            || builder_via(&relay, &server).command_timeout(ms(300)).retry(ms(10), ms(100), ms(10)).connect();
        let clients = vec![connect().await.unwrap(), connect().await.unwrap()];
        let workload = Workload::new("s").await;
        let mut harness = Self {
            idle: connect().await.unwrap(),
            inspector: Inspector::on(&server).await,
            elections: Elections::start(&clients, ms(1_000), &workload.store),
            workload,
            names: Vec::new(),
            server,
            relay,
            clients,
        };
        for phase in phases {
            let PhaseLoad { locks, tasks, lease, hold_time } = phase.load();
            let lease = long_lease.filter(|_| *phase == Phase::Holding).unwrap_or(lease);
            for lock in 0..locks {
                let name = format!("{phase:?}{lock}");
                let kinds = KINDS[lock % KINDS.len()];
                for task in 0..tasks {
                    let kind = kinds[task % kinds.len()];
                    let lock = kind.handle(&harness.clients[task % 2], &name);
                    harness.workload.spawn(lock.renewed(lease), kind, hold_time);
                }
                harness.names.push(name);
            }
        }
        harness
    }

    /// Waits until every task has held its lock at some point after this call, and a new leader is observed.
    pub(crate) async fn wait_for_progress(&mut self) {
        self.workload.wait_for_progress().await;
        self.elections.wait_for_progress(TIMEOUT).await;
    }

    /// Runs a command as the administrator. It must succeed.
    pub(crate) async fn command(&mut self, args: &[&str]) {
        let reply = self.inspector.admin.call(args).await;
        assert_eq!(reply.error(), None, "{args:?}");
    }

    /// Replaces the inspector's connection, which a restart or a failover has closed.
    pub(crate) async fn reconnect_inspector(&mut self) {
        self.inspector = Inspector::on(&self.server).await;
    }

    /// Returns the keys of the workload's locks.
    pub(crate) fn locks(&self) -> Vec<String> {
        self.names.iter().map(|name| self.inspector.key(name)).collect()
    }

    /// Waits until acquiring a free lock fails with `kind` and an error that contains `message`.
    pub(crate) async fn expect_error(&self, kind: ErrorKind, message: &str) {
        let (lock, start) = (self.clients[0].lock("probe").unwrap(), Instant::now());
        let mut errors = Vec::new();
        while start.elapsed() < scale_timeout(TIMEOUT) {
            if let Err(error) = busy_as_none(lock.no_wait().acquire().await) {
                if error.kind() == kind && error.to_string().contains(message) {
                    return;
                }
                errors.push(error);
            }
            sleep(Duration::from_millis(10)).await;
        }
        panic!("expected {kind:?} with {message:?}, got {errors:?}");
    }

    async fn finish(mut self, test: &FaultTest, phases: &[Phase]) {
        self.workload.stop().await;
        let mut rules = vec![Rule::Tokens, Rule::Fence, Rule::Replay];
        if !test.may_lose_holds {
            rules.push(Rule::Exclusion);
        }
        let errors = self.elections.finish(&rules).await;
        self.workload.errors().extend(errors);
        let Workload { recorder, store, .. } = &self.workload;
        // The idle client must still work.
        let lock = Kind::Lock.handle(&self.idle, "after");
        let lock = RecordingLock::new(lock, Kind::Lock, recorder, store);
        let guard = tokio::time::timeout(scale_timeout(TIMEOUT), lock.acquire(AcquireMode::Wait)).await;
        let guard = guard.expect("the idle client timed out").unwrap().unwrap();
        assert!(guard.check_held());
        drop(guard);
        self.reconnect_inspector().await;
        self.inspector.wait_until_clean(TIMEOUT).await;
        let locks = self.locks();
        self.workload.store.record_contents(&locks, &self.workload.recorder).await;
        rules.push(Rule::Progress(scale_timeout(TIMEOUT)));
        let history = self.workload.recorder.history();
        assert_rules(&history, &rules);
        if test.long_lease.is_some() && phases.contains(&Phase::Holding) {
            let holds = history.holds();
            let long: Vec<_> = holds.iter().filter(|hold| hold.lock.contains("Holding")).collect();
            assert_eq!(long.len(), Phase::Holding.load().locks, "a long hold was lost: {long:?}");
        }
        for error in self.workload.errors().iter() {
            assert!(test.allowed_errors.contains(&error.kind()), "{phases:?}: {error}");
        }
        for client in self.clients.into_iter().chain([self.idle]) {
            client.close_within(TIMEOUT).await;
        }
    }
}
