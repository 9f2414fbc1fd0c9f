//! A backend that keeps its locks in the memory of the process.
//!
//! It applies the rules of the Lua scripts to one state machine for all kinds of primitives. A request runs under one
//! mutex, and its reply is never lost. Every grant is pushed, also to the calling client. It shares no code with the
//! protocol model, which checks the scripts and must stay independent of the product.
//!
//! Each module imports only those after it: [`connection`], [`controls`], [`listing`], [`ops`], [`slots`],
//! [`state`], [`entry`], [`numbers`], [`link`].

mod connection;
mod controls;
mod entry;
mod jobs;
mod link;
mod listing;
mod numbers;
mod ops;
mod slots;
mod state;
#[cfg(test)]
mod tests;

pub(crate) use connection::{ADDRESS, Connection};
pub(crate) use state::Memory;
