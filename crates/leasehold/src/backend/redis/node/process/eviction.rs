//! Decides from readings of `INFO` when to refuse acquisitions, because the server evicts locks.
//!
//! A `volatile-*` policy evicts only keys with an expiry. Once data without one fills the memory, each write evicts held
//! locks. An ordinary full cache has many other keys with an expiry, and rarely loses a lock.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;
use tracing::{info, warn};

use crate::backend::api::{BackendError, BackendErrorKind};
use crate::backend::redis::conn::connection::info_field;
use crate::base::Observable;

/// With fewer keys that have an expiry, an eviction is likely to hit a lock.
const FEW_KEYS: u64 = 50;

/// With this many keys that have an expiry, a hold has probably vanished for another reason.
const MANY_KEYS: u64 = 1_000;

/// How long acquisitions are refused after an eviction that has endangered a lock.
const REFUSAL: Duration = Duration::from_secs(30);

/// With few keys, the refusal continues while more than this percentage of `maxmemory` is used.
const NEARLY_FULL: u64 = 95;

#[derive(Default)]
pub(crate) struct Evictions {
    history: Mutex<History>,
    hold_vanished: Notify,
    /// `None` until the first reading.
    is_disabled: Observable<Option<bool>>,
}

#[derive(Default)]
struct History {
    /// The total in the latest reading. `None` if the policy is not `volatile-*`.
    evicted_keys: Option<u64>,
    /// When the server last evicted a key.
    evicted_at: Option<Instant>,
    has_hold_vanished: bool,
    /// When the readings last showed that evictions hit locks, unless the danger has passed since.
    endangered_at: Option<Instant>,
    refusal: Option<BackendError>,
}

impl Evictions {
    /// Returns the error for an acquisition, if those are refused.
    pub(crate) fn refusal(&self) -> Option<BackendError> {
        self.history.lock().refusal.clone()
    }

    /// Returns `true` if the latest reading shows the policy `noeviction`. A `maxmemory` of 0 is not enough, because a
    /// hosted service may hide its limit.
    pub(crate) fn is_disabled(&self) -> bool {
        *self.is_disabled.borrow() == Some(true)
    }

    pub(crate) async fn until_first_reading(&self) {
        self.is_disabled.wait_for(Option::is_some).await;
    }

    pub(super) fn has_volatile_policy(&self) -> bool {
        self.history.lock().evicted_keys.is_some()
    }

    /// Brings the next reading forward, because the server may have evicted the hold.
    pub(crate) fn note_vanished_hold(&self) {
        if self.has_volatile_policy() {
            self.history.lock().has_hold_vanished = true;
            self.hold_vanished.notify_one();
        }
    }

    pub(super) async fn until_hold_vanishes(&self) {
        self.hold_vanished.notified().await;
    }

    /// Starts or ends the refusal, according to a reply to `INFO` from `server`.
    pub(super) fn note_reading(&self, server: &str, info: &str) {
        self.is_disabled.replace(Some(info_field(info, "maxmemory_policy:") == Some("noeviction")));
        let reading = Reading::parse(info);
        let mut history = self.history.lock();
        let was_refusing = history.refusal.take().is_some();
        if reading.is_none() {
            *history = History::default();
        }
        let policy = reading.filter(|reading| history.shows_danger(reading)).map(|reading| reading.policy);
        history.refusal = policy.map(|policy| {
            let message = format!(
                "{server} is out of memory, and its maxmemory-policy {policy} evicts held locks; free some memory, \
                 raise its maxmemory or set the policy to noeviction"
            );
            BackendError::not_applied(BackendErrorKind::OutOfMemory, message)
        });
        // The log's writer may block.
        drop(history);
        match (was_refusing, policy) {
            (false, Some(policy)) => {
                warn!(
                    server,
                    policy, "the server has little else to evict than locks; refusing acquisitions"
                );
            }
            (true, None) => info!(server, "no longer refusing acquisitions because of evictions"),
            _ => {}
        }
    }
}

impl History {
    /// Adds a reading, and returns `true` if acquisitions must be refused.
    fn shows_danger(&mut self, reading: &Reading<'_>) -> bool {
        let previous = self.evicted_keys.replace(reading.evicted_keys);
        let has_evicted = previous.is_some_and(|previous| reading.evicted_keys > previous);
        if has_evicted {
            self.evicted_at = Some(Instant::now());
        }
        let has_evicted_hold = std::mem::take(&mut self.has_hold_vanished)
            && self.evicted_at.is_some_and(|at| at.elapsed() < REFUSAL);
        // In a cache of a few large entries, most keys expire.
        let has_little_to_evict =
            reading.expiring_keys < FEW_KEYS && reading.expiring_keys <= reading.keys / 2;
        if (has_evicted && has_little_to_evict) || has_evicted_hold {
            self.endangered_at = Some(Instant::now());
        }
        // An ordinary cache stays nearly full, so that alone must not prolong the refusal.
        let is_still_at_risk = reading.is_nearly_full && has_little_to_evict;
        let continues = |at: &Instant| at.elapsed() < REFUSAL || is_still_at_risk;
        self.endangered_at =
            self.endangered_at.filter(|at| reading.expiring_keys < MANY_KEYS && continues(at));
        self.endangered_at.is_some()
    }
}

/// What one reply to `INFO` says about eviction.
struct Reading<'a> {
    policy: &'a str,
    evicted_keys: u64,
    /// The keys with an expiry in all databases.
    expiring_keys: u64,
    keys: u64,
    is_nearly_full: bool,
}

impl<'a> Reading<'a> {
    /// Returns `None` if the policy is not `volatile-*`, or a necessary figure is missing.
    fn parse(info: &'a str) -> Option<Self> {
        let policy =
            info_field(info, "maxmemory_policy:").filter(|policy| policy.starts_with("volatile-"))?;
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
            policy,
            evicted_keys: number("evicted_keys:")?,
            expiring_keys: total("expires="),
            keys: total("keys="),
            is_nearly_full: memory.is_some_and(|(used, limit)| used > limit / 100 * NEARLY_FULL),
        })
    }
}
