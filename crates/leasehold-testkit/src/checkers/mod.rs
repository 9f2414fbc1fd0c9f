//! Checks a [`History`](crate::History) against rules, one per file.
//!
//! All checkers treat the outcome of an operation that timed out as unknown: it may or may not have taken effect.

mod exclusion;
mod fence;
#[cfg(test)]
mod fixtures;
mod leftovers;
mod progress;
mod replay;
mod rule;
mod tokens;

pub use self::rule::{Rule, assert_rules};
