//! Faults in single requests and push messages.

use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::simulation) enum RequestFault {
    /// The connection is reset before the request arrives.
    Lost,
    /// The connection is reset after the request has run, and before its reply arrives.
    ReplyLost,
    /// The request, and all later ones on its connection, arrive this much later.
    Delayed(Duration),
    /// The connection is reset, but the request still arrives this much later, as it can through a proxy.
    ResetAndDelayed(Duration),
    /// The server runs a copy of the request this much later, as if a proxy had resent it.
    Repeated(Duration),
    /// The server flushes its script cache just before the request runs.
    ScriptsFlushed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::simulation) enum PushFault {
    Lost,
    Duplicated,
    /// The message, and all later ones on its connection, arrive this much later.
    Delayed(Duration),
    /// The message arrives this much later, and later ones overtake it.
    Overtaken(Duration),
}

/// Chooses the fault for a request, given the name of its command.
pub(super) type RequestHook = Box<dyn FnMut(&[u8]) -> Option<RequestFault> + Send>;

/// Chooses the fault for the next push message.
pub(super) type PushHook = Box<dyn FnMut() -> Option<PushFault> + Send>;
