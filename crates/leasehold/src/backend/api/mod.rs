//! The interface between the engine and a backend: traits, requests, replies, pushes and errors.

mod error;
mod push;
mod reply;
mod request;
mod status;
mod traits;

pub(crate) use error::{BackendError, BackendErrorKind};
pub(crate) use push::{Push, PushHandler};
pub(crate) use reply::{
    AcquireAllReply, AcquireReply, ChangeReply, Contention, Found, Grant, Holder, LockSnapshot, Ownership,
    ReleaseReply, Remaining, Reply, ServerTime, ShareHold, SharedSnapshot, Subscribers, VoteReply,
};
pub(crate) use request::{
    Acquire, AcquireAll, Adopt, Change, ChangeOp, Claim, Mode, RaiseToken, Release, Renew, Share,
    TOMBSTONE_TTL, Target, Ticket, Vote,
};
pub(crate) use status::{Capabilities, Delivery, ShardStatus};
pub(crate) use traits::{Backend, Call, ExtendedOps, Timeout, Voter};
