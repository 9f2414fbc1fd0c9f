//! Fencing for data in Redis or Valkey.

mod command;
mod fence;

pub use command::FencedCommand;
pub use fence::{RedisClaim, RedisFence};
