//! Shares locks with real Redisson clients. Every test runs against both jars.

mod exclusion;
mod fleet;
mod hold_count;
mod set_nx;
mod tokens;
mod turns;
mod wake_ups;
