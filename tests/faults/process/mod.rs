//! Holders in separate processes that are suspended, killed or terminated.

mod controller;
mod exit;
mod story;
mod suspend;
