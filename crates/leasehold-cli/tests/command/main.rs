//! The command from end to end: real processes, a real server.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test says by panicking what is wrong")]

mod dead;
mod doctor;
mod exit;
mod fence;
mod help;
mod hold;
mod job;
mod live;
mod look;
mod saved_files;
mod secrets;
mod settings;
mod signals;
mod slow_server;
mod support;
mod url;
