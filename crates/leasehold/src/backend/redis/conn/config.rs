//! How patient the connections are.

use std::time::Duration;

#[derive(Debug, Clone)]
pub(crate) struct NodeConfig {
    /// The limit for one attempt to connect and log in, unless `slow_connect_timeout` extends it.
    pub(crate) connect_timeout: Duration,
    /// If set, an attempt may take this long, and the next one starts beside it after `connect_timeout`.
    pub(crate) slow_connect_timeout: Option<Duration>,
    /// The timeout for the connections' own requests, such as probes. Calls pass their own.
    pub(crate) command_timeout: Duration,
    /// Whether command timeouts grow with the measured round trip.
    pub(crate) adaptive: bool,
    /// The interval between pings on a command connection, which keep proxies from dropping it as idle.
    pub(crate) keep_alive: Duration,
    /// Before the first attempt to connect again; doubled for each further one.
    pub(crate) retry_delay: Duration,
    /// The longest such delay.
    pub(crate) retry_cap: Duration,
    /// Added at random to each delay, so that many clients do not come back at once.
    pub(crate) retry_jitter: Duration,
    /// How often a push connection that may be silent is asked whether it lives.
    pub(crate) probe_every: Duration,
    /// After so long without a waiter the push connection is closed. A waiter is heard of at least every
    /// 30 s, when it checks its lock.
    pub(crate) idle: Duration,
    /// Whether to subscribe at all.
    pub(crate) push: bool,
    /// Whether the server is asked to tell of changes to what is held.
    pub(crate) watch: bool,
    /// How soon a subscription that was refused is asked for again, while somebody waits: it may be allowed by
    /// then.
    pub(crate) ask_again: Duration,
    /// How long a lock's counter outlives its last token. Zero: plain numbering, kept for ever.
    pub(crate) fence_ttl: Duration,
    /// Shown in `CLIENT LIST` behind `leasehold-`; the client's uuid where there is none.
    pub(crate) label: Option<String>,
}

impl Default for NodeConfig {
    fn default() -> Self {
        Self {
            connect_timeout: Duration::from_secs(2),
            slow_connect_timeout: None,
            command_timeout: Duration::from_secs(2),
            adaptive: false,
            keep_alive: Duration::from_secs(30),
            retry_delay: Duration::from_millis(20),
            retry_cap: Duration::from_secs(1),
            retry_jitter: Duration::from_millis(20),
            probe_every: Duration::from_secs(5),
            idle: Duration::from_secs(60),
            push: true,
            watch: true,
            ask_again: Duration::from_secs(300),
            fence_ttl: crate::types::limits::KEEP_COUNTERS,
            label: None,
        }
    }
}

/// Whole milliseconds, rounded up: a time that is rounded down is shorter than what was asked.
pub(crate) fn millis(duration: Duration) -> u64 {
    let part = duration.subsec_nanos().div_ceil(1_000_000);
    duration.as_secs().saturating_mul(1_000).saturating_add(part.into())
}
