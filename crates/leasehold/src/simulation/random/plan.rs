//! The deployment and the options of one random run, and the rules that apply to them.

use std::time::Duration;

use leasehold_testkit::checkers::Rule;

use super::calls::Call;
use crate::simulation::ms;
use crate::simulation::world::Layout;

/// Seeds that differ by a multiple of this have the same kind of deployment and the same severity.
pub(in crate::simulation) const PLAN_CYCLE: u64 = 32;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Severity {
    None,
    /// Only faults in the clients and their connections.
    Clients,
    /// Only faults under which the client guarantees mutual exclusion.
    WithinAssumptions,
    /// The same for default clients, but the only faults of the servers are failovers and faults of the replicas.
    Replication,
    /// Also lost keys.
    DataLoss,
    /// Also lost keys and steps of the servers' clocks in both directions.
    ClockSteps,
}

/// Which replicas the clients wait for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Waiting {
    /// `Ack::none()`.
    Off,
    /// `Ack::replicas(1)`.
    Fixed,
    /// The default.
    Counted,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Plan {
    pub(super) layout: Layout,
    pub(super) severity: Severity,
    pub(super) lease: Duration,
    /// The longest time that a packet takes without a fault, in milliseconds.
    pub(super) max_latency: u64,
    pub(super) waiting: Waiting,
    /// Some clients are distant from the servers, or slow to connect.
    has_slow_links: bool,
    /// The kind of most calls.
    pub(super) favourite: Option<Call>,
}

/// How much slower than the plan's latency the network of one process is. This is no fault.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Link {
    /// Added to each packet, in each direction.
    pub(super) distance: Duration,
    /// Added to the opening of each connection.
    pub(super) handshake_delay: Duration,
}

impl Link {
    pub(super) fn is_slow(self) -> bool {
        self != Self::default()
    }
}

impl Plan {
    /// The first 20 of every 32 seeds cover five severities on four kinds of deployment. Seeds 24 to 26 and 28 to 30 have
    /// [`Severity::Replication`]. A third of the seeds from 32 on favour one kind of call.
    pub(super) fn new(seed: u64, rng: &mut fastrand::Rng) -> Self {
        let row = seed % PLAN_CYCLE / 4;
        let layout = match seed % 4 {
            0 if row >= 6 => Layout::OneAddress,
            0 => Layout::Standalone,
            1 => Layout::Sentinel,
            2 => Layout::Cluster,
            _ => Layout::Quorum(if rng.bool() { 3 } else { 5 }),
        };
        let severity = match row {
            1 => Severity::DataLoss,
            2 => Severity::None,
            3 => Severity::ClockSteps,
            4 => Severity::Clients,
            6 | 7 if layout.has_replicas() => Severity::Replication,
            _ => Severity::WithinAssumptions,
        };
        let waiting = if layout.has_replicas() && severity != Severity::Replication {
            rng.choice([Waiting::Off, Waiting::Fixed, Waiting::Counted]).unwrap()
        } else {
            Waiting::Counted
        };
        let has_favourite = seed >= PLAN_CYCLE && seed.is_multiple_of(3);
        Self {
            layout,
            severity,
            lease: Duration::from_secs(rng.choice([1, 2, 6, 30]).unwrap()),
            max_latency: rng.choice([1, 3, 15]).unwrap(),
            waiting,
            has_slow_links: !matches!(layout, Layout::Quorum(_))
                && (severity == Severity::None || rng.bool()),
            favourite: has_favourite.then(|| Call::favourite(rng)),
        }
    }

    /// Returns `true` if the clients choose no lease. That of a long hold then grows on a server with replicas.
    pub(super) fn has_default_lease(self) -> bool {
        self.lease == Duration::from_secs(30) && !matches!(self.layout, Layout::Quorum(_))
    }

    /// Returns `true` if the clients wait for a replica.
    pub(super) fn acknowledges(self) -> bool {
        self.layout.has_replicas() && self.waiting != Waiting::Off
    }

    /// Chooses the link of a new process.
    pub(super) fn link(self, rng: &mut fastrand::Rng) -> Link {
        // An acknowledged acquisition needs a lease of about nine round trips.
        let is_lease_too_short = self.acknowledges() && self.lease <= Duration::from_secs(2);
        match rng.u8(..4) {
            0 if self.has_slow_links && !is_lease_too_short => {
                Link { distance: ms(rng.u64(90..=125)), ..Link::default() }
            }
            1 if self.has_slow_links => Link { handshake_delay: ms(rng.u64(500..=3_000)), ..Link::default() },
            _ => Link::default(),
        }
    }

    /// Returns `true` if the servers keep everything that the clients rely on.
    pub(super) fn keeps_data(self) -> bool {
        !matches!(self.severity, Severity::DataLoss | Severity::ClockSteps)
    }

    /// Returns `true` if no fault loses a write. Clients wait for the replica only where a hold depends on it, so a
    /// failover can lose the changes of a latch or barrier.
    pub(super) fn keeps_every_write(self) -> bool {
        self.keeps_data() && !self.acknowledges()
    }

    /// Returns how long an acquisition may take once no fault is active.
    pub(super) fn progress_limit(self) -> Duration {
        // After faults, the queue can begin with frozen waiters, which cause a delay of up to 65 s.
        Duration::from_secs(if self.severity == Severity::None { 20 } else { 100 }) + self.lease
    }

    pub(super) fn rules(self) -> Vec<Rule> {
        let mut rules = vec![Rule::Fence, Rule::Replay, Rule::Progress(self.progress_limit())];
        rules.extend((self.severity != Severity::ClockSteps).then_some(Rule::Tokens));
        rules.extend(self.keeps_data().then_some(Rule::Exclusion));
        rules
    }
}
