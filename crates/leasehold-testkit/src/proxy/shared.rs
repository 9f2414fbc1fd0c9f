//! The state that a proxy shares with its connections.

use std::sync::atomic::AtomicUsize;

use tokio::sync::watch;

use super::hooks::Hooks;
use super::restriction::Restriction;
use crate::user::User;

pub(super) struct Shared {
    pub(super) restrictions: Vec<Restriction>,
    /// The number of requests that a restriction has rejected.
    pub(super) rejections: AtomicUsize,
    /// The number of connections accepted so far.
    pub(super) accepted: AtomicUsize,
    /// The credentials for commands that the proxy sends on separate connections.
    pub(super) admin: User,
    pub(super) hooks: Hooks,
    /// Sending on this channel closes all open connections.
    pub(super) cut: watch::Sender<()>,
}
