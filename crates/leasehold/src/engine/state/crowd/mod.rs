//! The calls that wait in the client for a hot lock, and the rule that decides when they do.

mod calls;
mod crowds;
mod delegate_limit;
mod load;
mod pressure;
mod shared_recheck;

pub(crate) use calls::{Crowd, Message, Room};
pub(crate) use crowds::{Crowds, UnservedCall, have_same_terms};
pub(crate) use load::Weight;
pub(crate) use pressure::Unserved;
pub(crate) use shared_recheck::SharedRecheck;
