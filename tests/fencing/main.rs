//! Tests locks together with fenced stores.
#![allow(clippy::unwrap_used, reason = "a test panics if its setup fails")]

mod counter;
mod deadline;
mod losses;
mod paused_holder;
mod repair;
#[allow(dead_code)]
mod support;
