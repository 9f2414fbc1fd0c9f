//! Acquires one lock. Start reading at [`wait`].

pub(crate) mod acquisition;
pub(crate) mod busy;
mod claim;
mod crowd_busy;
mod inherit;
mod local_wait;
mod long_wait;
pub(crate) mod pass;
pub(crate) mod progress;
mod retry_log;
pub(crate) mod try_acquire;
pub(crate) mod wait;
mod wait_span;
