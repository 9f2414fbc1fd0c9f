//! The interface between the engine and a backend: traits, requests, replies, pushes and errors.

mod error;
mod listing;
mod observe;
mod push;
mod reply;
mod request;
mod slot;
mod status;
mod traits;

pub(crate) use error::*;
pub(crate) use listing::*;
pub(crate) use observe::*;
pub(crate) use push::*;
pub(crate) use reply::*;
pub(crate) use request::*;
pub(crate) use slot::*;
pub(crate) use status::*;
pub(crate) use traits::*;

pub(crate) use crate::base::ServerTime;
