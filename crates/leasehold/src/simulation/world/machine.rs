//! One server machine: its process, its clock and its primary.

use std::time::Duration;

use leasehold_model::{Bytes, ClientId, Mode, Server};

/// The wall clock at the start of a simulation, in microseconds: 2031-05-17 00:00 UTC.
pub(super) const START: i64 = 1_936_742_400_000_000;

/// A batch costs as much as one call for this many of its keys.
const KEYS_PER_CALL: u32 = 6;

/// The connection on which the simulation itself sends commands.
pub(super) const ADMIN: ClientId = 1;

pub(in crate::simulation) struct Machine {
    pub(super) address: String,
    /// `None` while the server is down.
    pub(super) server: Option<Server>,
    /// The machine whose changes this one receives.
    pub(super) primary: Option<usize>,
    /// How much longer than other packets a change takes to reach this replica.
    pub(in crate::simulation) replication_delay: Duration,
    /// When this replica last connected to a primary, or acknowledged a change late.
    pub(super) lagged_at: Duration,
    /// For a Sentinel: since when its pings have not reached the primary that it names.
    pub(super) pings_fail_since: Option<Duration>,
    /// The server does nothing before this time.
    pub(super) busy_until: Duration,
    /// The server is stopped, but its machine still accepts packets.
    pub(in crate::simulation) is_frozen: bool,
    /// New connections get `WRONGPASS`. Open ones stay logged in.
    pub(in crate::simulation) refuses_logins: bool,
    /// How long the server is busy with each new connection.
    pub(in crate::simulation) handshake_cost: Duration,
    /// How long the server is busy with a script call for one lock. A lock in a batch takes about half as long.
    pub(in crate::simulation) request_cost: Duration,
    /// How much longer than other packets a request to this server takes.
    pub(in crate::simulation) request_delay: Duration,
    /// How far the wall clock is ahead, in milliseconds.
    pub(in crate::simulation) clock_offset: i64,
    /// The microseconds of the first reading in a millisecond. They differ between machines, as real readings do.
    first_micros: i64,
    /// The last simulated time at which the clock was read, and the number of earlier readings at that time.
    readings: (Duration, i64),
}

impl Machine {
    pub(super) fn new(address: String, index: usize) -> Self {
        Self {
            address,
            server: None,
            primary: None,
            replication_delay: Duration::ZERO,
            lagged_at: Duration::ZERO,
            pings_fail_since: None,
            busy_until: Duration::ZERO,
            is_frozen: false,
            refuses_logins: false,
            handshake_cost: Duration::ZERO,
            request_cost: Duration::ZERO,
            request_delay: Duration::ZERO,
            clock_offset: 0,
            first_micros: i64::try_from(index % 10).unwrap() * 100,
            readings: (Duration::ZERO, 0),
        }
    }

    pub(super) fn boot(&mut self, run_id: u128, mode: Mode) {
        let mut server = Server::new(&format!("{run_id:032x}00000000"), mode);
        server.connect(ADMIN);
        self.server = Some(server);
    }

    /// Makes the server busy for as long as it takes to run `command`.
    pub(super) fn spend_time_on(&mut self, command: &[Bytes], now: Duration) {
        if self.request_cost.is_zero() || !command[0].starts_with(b"EVAL") {
            return;
        }
        let keys: u32 = str::from_utf8(&command[2]).unwrap().parse().unwrap();
        // Timers have a resolution of a millisecond, in which a busy server runs several calls.
        let was_idle = self.busy_until + Duration::from_millis(1) <= now;
        let start = if was_idle { now } else { self.busy_until };
        self.busy_until = start + self.request_cost * (keys / KEYS_PER_CALL).max(1);
    }

    /// Reads the wall clock in microseconds. Simulated time has only milliseconds, so each reading adds a microsecond.
    pub(super) fn read_clock(&mut self, now: Duration) -> i64 {
        self.readings = (now, if self.readings.0 == now { (self.readings.1 + 1).min(99) } else { 0 });
        START
            + (i64::try_from(now.as_millis()).unwrap() + self.clock_offset) * 1_000
            + self.first_micros
            + self.readings.1
    }

    /// Returns when the server next expires a key or ends a `WAIT`.
    pub(super) fn next_deadline(&self) -> Option<Duration> {
        let deadline = self.server.as_ref().filter(|_| !self.is_frozen)?.next_deadline()?;
        Some(self.simulated_time(deadline / 1_000).max(self.busy_until))
    }

    /// Returns when `key` is gone, which is zero if it does not exist. Returns `None` while the server is down.
    pub(super) fn expiry(&self, key: &str) -> Option<Duration> {
        let Some(entry) = self.server.as_ref()?.entries().get(key.as_bytes()) else {
            return Some(Duration::ZERO);
        };
        Some(entry.expires_at().map_or(Duration::MAX, |millis| self.simulated_time(millis + 1)))
    }

    /// Returns when the wall clock shows this many milliseconds.
    fn simulated_time(&self, millis: i64) -> Duration {
        Duration::from_millis(u64::try_from(millis - START / 1_000 - self.clock_offset).unwrap_or(0))
    }
}
