//! Tests locks together with fenced stores.

mod deadline;
mod losses;
mod marks;
mod paused_holder;
mod repair;
#[allow(dead_code)]
mod support;
mod transfers;
