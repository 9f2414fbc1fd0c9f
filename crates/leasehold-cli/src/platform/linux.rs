//! The platform code for Linux. `portable` has the same items for other systems.

#[cfg(target_env = "gnu")]
mod resolver;

use nix::time::ClockId;

use crate::exit::Failure;
pub(crate) use crate::signals::{BlockedSignals, Signals, next_fatal, reraise_interrupt};

pub(crate) const CAN_RUN_JOBS: bool = true;

/// The first field of `/proc/uptime` has the same clock.
pub(crate) const CLOCK: ClockId = ClockId::CLOCK_BOOTTIME;

/// Must be called before any thread starts.
pub(crate) fn init() {
    #[cfg(target_env = "gnu")]
    resolver::use_built_in_sources();
}

pub(crate) fn block_signals_for_waiting() -> Result<BlockedSignals, Failure> {
    BlockedSignals::block()
}

pub(crate) fn block_signals_for_top() -> Result<BlockedSignals, Failure> {
    BlockedSignals::block()
}
