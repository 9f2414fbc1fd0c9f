//! Behaviour that locks, read-write locks, semaphores, numbered permits and multi-locks have in common.

mod cancel;
mod concurrency;
mod fairness;
mod foreign_fields;
mod hold;
mod loss;
mod metrics;
mod names;
mod reentry;
mod stop;
mod support;
mod waiting;
