//! The settings of a sale, and the command that they give each driver process.

use std::ops::Range;
use std::time::Duration;

use clap::{Args, value_parser};

use super::subject::Subject;
use crate::measure::{Failure, format_number};
use crate::peers::{Sale, Wait};

/// The hash tag of every name but those of orders. It puts their locks on the shard that is measured and stalled.
pub(super) const TAG: &str = "{shop}";
const LIMIT: Duration = Duration::from_secs(1);
/// The limit for which rslock's driver makes the default of three attempts. More attempts overload the server sooner.
const RSLOCK_LIMIT: Duration = Duration::from_millis(250);
const PERMITS: u32 = 10;

/// The settings of one sale.
#[derive(Clone, Copy, Args)]
pub(crate) struct Settings {
    pub(crate) subject: Subject,
    /// Calls per second
    #[arg(value_parser = value_parser!(u32).range(1..=100_000))]
    pub(crate) rate: u32,
    /// How long to measure, after a warm-up of about 1.5 s
    #[arg(long, default_value_t = Self::DEFAULT.seconds)]
    pub(crate) seconds: u16,
    /// Use a cluster of three shards
    #[arg(long)]
    pub(crate) cluster: bool,
    /// Give the server this many replicas, which are neither limited nor stalled
    #[arg(long, value_name = "COUNT", default_value_t = Self::DEFAULT.replicas, conflicts_with = "cluster")]
    pub(crate) replicas: u8,
    /// Limit the server, or each shard, to this share of a core
    #[arg(long, value_name = "PERCENT", value_parser = value_parser!(u8).range(1..100))]
    pub(crate) server_cpu: Option<u8>,
    /// The clients of all processes together
    #[arg(long, value_name = "COUNT", default_value_t = Self::DEFAULT.clients)]
    pub(crate) clients: u16,
    /// Divide the clients among this many processes
    #[arg(long, value_name = "COUNT", default_value_t = Self::DEFAULT.processes)]
    pub(crate) processes: u16,
    /// Spread the calls at random over this many names
    #[arg(long, value_name = "COUNT", default_value_t = Self::DEFAULT.names)]
    #[arg(value_parser = value_parser!(u16).range(1..))]
    pub(crate) names: u16,
    /// The duration of each hold, instead of the subject's
    #[arg(long, value_name = "MILLISECONDS")]
    pub(crate) hold: Option<u16>,
    /// Skip arrivals while a process has this many calls running
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u32).range(1..))]
    pub(crate) max_calls: Option<u32>,
    /// Limit the length of the queue
    #[arg(long, value_name = "COUNT")]
    pub(crate) max_waiters: Option<u32>,
    /// Limit each wait by dropping its future
    #[arg(long, conflicts_with_all = ["no_wait", "timeout"])]
    pub(crate) drop_futures: bool,
    /// Do not wait for a busy lock
    #[arg(long)]
    pub(crate) no_wait: bool,
    /// Limit each whole call, including its work, instead of its wait. Only finished work is counted
    #[arg(long, value_name = "MILLISECONDS", value_parser = value_parser!(u16).range(1..))]
    pub(crate) timeout: Option<u16>,
    /// Suspend the server, or one shard, for this long
    #[arg(long, value_name = "SECONDS")]
    pub(crate) stall: Option<u16>,
    /// Begin the stall this long after the warm-up, instead of in the middle of the sale
    #[arg(long, value_name = "SECONDS", requires = "stall")]
    pub(crate) stall_at: Option<u16>,
    /// The lease of the unrelated lock that each client holds
    #[arg(long, value_name = "SECONDS", default_value_t = Self::DEFAULT.job_lease)]
    pub(crate) job_lease: u16,
    /// How long to wait for the lock to recover
    #[arg(long, value_name = "SECONDS", default_value_t = Self::DEFAULT.patience)]
    pub(crate) patience: u16,
}

impl Settings {
    /// The defaults of the options. The subject and the rate are placeholders.
    pub(crate) const DEFAULT: Self = Self {
        subject: Subject::Lock,
        rate: 1,
        seconds: 10,
        cluster: false,
        replicas: 0,
        server_cpu: None,
        clients: 4,
        processes: 1,
        names: 1,
        hold: None,
        max_calls: None,
        max_waiters: None,
        drop_futures: false,
        no_wait: false,
        timeout: None,
        stall: None,
        stall_at: None,
        job_lease: 30,
        patience: 30,
    };

    pub(crate) fn label(self) -> String {
        format!("{}, {}", self.subject.name(), format_number(self.rate.into()))
    }

    /// Returns the seconds of the measurement during which the server is suspended.
    pub(crate) fn stalled_seconds(self) -> Option<Range<u16>> {
        let stall = self.stall?;
        let start = self.stall_at.unwrap_or(self.seconds.saturating_sub(stall) / 2);
        Some(start..start.saturating_add(stall))
    }

    pub(super) fn check(self) -> Result<(), Failure> {
        if self.subject.is_rslock() && self.max_waiters.is_some() {
            return Err("rslock has no queue, so it cannot limit the waiters".into());
        }
        if self.subject.has_own_names() && self.names > 1 {
            return Err("each order has its own name, so the number of names cannot be set".into());
        }
        if self.seconds <= self.stalled_seconds().map_or(0, |stall| stall.end) {
            return Err("the sale must last at least a second, and must end after its stall".into());
        }
        if !(1..=self.clients).contains(&self.processes) {
            return Err("the sale needs a process, and each process needs a client".into());
        }
        if (0..self.processes).any(|process| self.part_of(process).1 == 0) {
            return Err("each process needs at least one call per second".into());
        }
        Ok(())
    }

    /// Returns the command for one of the processes. The count of holds begins at `from`.
    pub(super) fn sale(self, process: u16, from: u64) -> Sale {
        let (clients, rate) = self.part_of(process);
        Sale {
            locks: self.locks(process),
            names: (!self.subject.has_own_names()).then_some(self.names.into()),
            // Processes that all checked for every permit at once would block each other.
            room: if self.subject == Subject::Semaphore && process == 0 { PERMITS } else { 1 },
            job: format!("{TAG}job-{process}?lease={}", seconds(self.job_lease).as_millis()),
            clients: clients.into(),
            rate,
            max_calls: self.max_calls,
            hold: self.hold.map_or(self.subject.default_hold(), millis),
            wait: self.wait(),
            limit: if self.subject.is_rslock() { RSLOCK_LIMIT } else { LIMIT },
            timeout: self.timeout.map(millis),
            from,
            until: from + u64::from(self.seconds) * 1_000_000_000,
            patience: seconds(self.patience),
        }
    }

    /// Returns the number of a process's clients, and their calls per second.
    fn part_of(self, process: u16) -> (u16, u32) {
        let (mut clients, mut rate) = (0, 0);
        for client in (process..self.clients).step_by(self.processes.into()) {
            clients += 1;
            // These shares add up to the rate.
            rate += (self.rate + u32::from(client)) / u32::from(self.clients);
        }
        (clients, rate)
    }

    fn locks(self, process: u16) -> Vec<String> {
        let option = self.max_waiters.map(|limit| format!("?max_waiters={limit}")).unwrap_or_default();
        let name = |prefix: &str| format!("{prefix}{TAG}sale-#{option}");
        match self.subject {
            Subject::Lock | Subject::Rslock => vec![name("")],
            Subject::Semaphore => vec![format!("{}?permits={PERMITS}", name("semaphore:"))],
            Subject::RwLock => [vec![name("writer:"); 4], vec![name("reader:")]].concat(),
            Subject::Orders | Subject::RslockOrders => vec![format!("order-{process}-#{option}")],
        }
    }

    fn wait(self) -> Wait {
        if self.no_wait {
            Wait::Never
        } else if self.drop_futures {
            Wait::Dropped
        } else if self.timeout.is_some() {
            Wait::Unlimited
        } else {
            Wait::Limited
        }
    }
}

pub(super) fn seconds(count: u16) -> Duration {
    Duration::from_secs(count.into())
}

fn millis(count: u16) -> Duration {
    Duration::from_millis(count.into())
}
