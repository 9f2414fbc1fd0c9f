//! Behaviour that locks, read-write locks, semaphores and multi-locks have in common.

mod cancel;
mod concurrency;
mod fairness;
mod hold;
mod loss;
mod metrics;
mod names;
mod reentry;
mod support;
mod waiting;
