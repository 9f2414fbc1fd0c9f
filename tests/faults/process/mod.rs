//! Holders in separate processes that are suspended, killed or terminated.

mod controller;
mod example;
mod exit;
mod shop;
mod suspend;
