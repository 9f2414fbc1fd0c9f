//! Fencing for data in Redis or Valkey.

mod command;
mod fence;
mod transport;

pub use command::FencedCommand;
pub use fence::{RedisClaim, RedisFence};
pub use transport::Transport;
