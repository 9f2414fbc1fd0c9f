//! The semaphore.

mod leases;
mod permits;
mod resize;
