//! The read-write lock.

mod leases;
mod modes;
mod support;
mod waiting;
