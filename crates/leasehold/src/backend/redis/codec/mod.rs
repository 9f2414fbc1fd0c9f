//! Encodes requests, and decodes replies, push messages and errors. Does no I/O.
//!
//! Each encoder and decoder names its Lua counterpart, with a path relative to `scripts/`. The formats use the field
//! names of the scripts. For example, `who` is the holder info, and `now` is the server's time in microseconds. The
//! fields `next_owner`, `next_metadata` and `next_ttl` are the group `NEXT` of `lock/release.lua`.

pub(super) mod acl;
pub(super) mod args;
pub(super) mod channel;
pub(super) mod cluster;
pub(super) mod describe;
pub(super) mod error;
mod fields;
mod io_cause;
mod key_command;
pub(super) mod loading;
pub(super) mod message;
pub(super) mod reply;
pub(super) mod request;
pub(super) mod shares;
pub(super) mod slot;

pub(super) use args::Args;
pub(super) use error::ErrorDecoder;
pub(super) use key_command::KeyCommand;
pub(super) use request::{BatchAcquire, BatchOp, Encoder};
