//! Row-level fencing: each row stores its own mark.

mod fence;
mod placeholders;
mod table;
mod update;

pub use fence::RowFence;
pub use update::{RowClaim, RowUpdate};
