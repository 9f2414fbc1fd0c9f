//! The exclusive lock.

mod acquire;
mod anonymous;
mod batching;
mod concurrency;
mod counter_expiry;
mod exclusion;
mod force_release;
mod foreign_values;
mod hand_off;
mod inspect;
mod large_values;
mod lease;
mod min_hold;
mod other_libraries;
mod owners;
mod reentry;
mod stall;
mod support;
mod tokens;
mod validation;
mod wait_until_free;
