//! Engine tests against a fake backend, which lets a test choose the order of requests, replies and pushes.

mod acquisition;
mod closing;
mod early_start;
mod fake;
mod grants;
mod holds;
mod panics;
mod rechecks;
mod releases;
mod retries;
mod waiting;

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use self::fake::*;
use super::events::acquire_reply::AcquireCall;
use super::ops::acquisition::{Accepted, Acquisition};
use super::state::{Purpose, Stage, Win};
use super::*;
use crate::backend::api::{
    AcquireAllReply, AcquireReply, BackendError, BackendErrorKind, Found, Ownership, Push, ReleaseReply,
    Reply,
};
use crate::base::clock;
use crate::base::key::Kind;
use crate::base::outcome::{HoldState, LostReason, Outcome};
use crate::base::owner::OwnerId;
use crate::types::error::{ErrorKind, Phase};
