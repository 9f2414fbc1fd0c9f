//! A test suite for implementations of [`FencedStore`](crate::FencedStore).

mod harness;
#[cfg(test)]
mod mutants;
mod rules;
mod starvation;

pub use harness::Violation;
pub use rules::conformance;
