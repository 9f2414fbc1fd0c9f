//! Judges from readings of `INFO` whether the server's evictions threaten locks.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::backend::api::BackendError;
use crate::backend::redis::conn::connection::info_field;

/// With fewer keys that have an expiry, an eviction is likely to hit a lock.
const FEW_KEYS: u64 = 1_000;

/// The shortest time for which acquisitions are refused after such an eviction.
const MIN_REFUSAL: Duration = Duration::from_secs(30);

/// The refusal continues while more than this percentage of `maxmemory` is used.
const NEARLY_FULL: u64 = 95;

/// What the requests of a node share with the task that takes the readings.
#[derive(Default)]
pub(crate) struct Evictions {
    pub(super) found_volatile_policy: Notify,
    pub(super) hold_vanished: Notify,
    refusal: Mutex<Option<BackendError>>,
}

impl Evictions {
    /// Starts the readings if this reply to `INFO memory` shows a `volatile-*` policy.
    pub(crate) fn note_policy(&self, info: &str) {
        if volatile_policy(info).is_some() {
            self.found_volatile_policy.notify_one();
        }
    }

    /// Brings the next reading forward, because the server may have evicted the hold.
    pub(crate) fn note_vanished_hold(&self) {
        self.hold_vanished.notify_one();
    }

    /// Returns the error for an acquisition, if those are refused.
    pub(crate) fn refusal(&self) -> Option<BackendError> {
        self.refusal.lock().clone()
    }

    /// Starts or ends the refusal, and returns `true` if that is a change.
    pub(super) fn set_refusal(&self, refusal: Option<BackendError>) -> bool {
        let is_refused = refusal.is_some();
        std::mem::replace(&mut *self.refusal.lock(), refusal).is_some() != is_refused
    }
}

fn volatile_policy(info: &str) -> Option<&str> {
    info_field(info, "maxmemory_policy:").filter(|policy| policy.starts_with("volatile-"))
}

/// What one reply to `INFO` says about eviction.
pub(super) struct Reading {
    process: Option<String>,
    pub(super) policy: String,
    evicted_keys: u64,
    /// The keys with an expiry in all databases.
    expiring_keys: u64,
    keys: u64,
    is_nearly_full: bool,
}

impl Reading {
    /// Returns `None` if the policy is not `volatile-*`, or a necessary figure is missing.
    pub(super) fn parse(info: &str) -> Option<Self> {
        let number = |name| info_field(info, name)?.parse::<u64>().ok();
        // A line such as `db0:keys=5,expires=2,avg_ttl=0` follows for each database that has keys.
        let (_, databases) = info.split_once("# Keyspace")?;
        let total = |name| {
            let fields = databases.split([':', ',', '\r', '\n']);
            fields.filter_map(|field| field.strip_prefix(name)?.parse().ok()).fold(0, u64::saturating_add)
        };
        // A hosted service may hide its memory limit.
        let limit = number("maxmemory:").filter(|limit| *limit > 0);
        let memory = number("used_memory:").zip(limit);
        Some(Self {
            process: info_field(info, "run_id:").map(str::to_owned),
            policy: volatile_policy(info)?.to_owned(),
            evicted_keys: number("evicted_keys:")?,
            expiring_keys: total("expires="),
            keys: total("keys="),
            is_nearly_full: memory.is_some_and(|(used, limit)| used > limit / 100 * NEARLY_FULL),
        })
    }
}

/// What the earlier readings of one server process have shown.
#[derive(Default)]
pub(super) struct History {
    process: Option<String>,
    evicted_keys: Option<u64>,
    /// When the server last evicted one of few keys.
    evicted_at: Option<Instant>,
    /// When the readings last showed that evictions hit locks, unless the danger has passed since.
    endangered_at: Option<Instant>,
}

impl History {
    /// Adds a reading, and returns `true` if acquisitions must be refused.
    pub(super) fn shows_danger(&mut self, reading: &Reading, has_hold_vanished: bool) -> bool {
        if self.process != reading.process {
            *self = Self { process: reading.process.clone(), ..Self::default() };
        }
        let previous = self.evicted_keys.replace(reading.evicted_keys);
        let has_few_keys = reading.expiring_keys < FEW_KEYS;
        let has_evicted = has_few_keys && previous.is_some_and(|previous| reading.evicted_keys > previous);
        if has_evicted {
            self.evicted_at = Some(Instant::now());
        }
        // In a small cache, most keys expire. So they do beside a few huge keys that do not, and only a loss tells these apart.
        let is_mostly_persistent = reading.expiring_keys <= reading.keys / 2;
        let has_evicted_hold =
            has_hold_vanished && self.evicted_at.is_some_and(|at| at.elapsed() < MIN_REFUSAL);
        if (has_evicted && is_mostly_persistent) || has_evicted_hold {
            self.endangered_at = Some(Instant::now());
        }
        // An ordinary cache stays nearly full, so that alone must not prolong the refusal.
        let is_still_at_risk = reading.is_nearly_full && has_few_keys && is_mostly_persistent;
        self.endangered_at = self.endangered_at.filter(|at| at.elapsed() < MIN_REFUSAL || is_still_at_risk);
        self.endangered_at.is_some()
    }
}
