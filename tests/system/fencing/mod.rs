//! Tests locks together with fenced stores.

pub(crate) mod client_fence;
mod deadline;
mod hash_marks;
mod losses;
mod marks;
mod old_marks;
mod paused_holder;
mod repair;
mod transfers;
