//! The exclusive lock.

mod acquire;
mod anonymous;
mod batching;
mod counter_expiry;
mod exclusion;
mod foreign_values;
mod guard_drop;
mod hand_off;
mod inspect;
mod invalidation;
mod large_values;
mod lease;
mod min_hold;
mod other_libraries;
mod own_holds;
mod owners;
mod reentry;
mod run;
mod support;
mod tokens;
mod validation;
mod wait_until_free;
