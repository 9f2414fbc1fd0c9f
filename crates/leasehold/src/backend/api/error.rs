//! The error type of backend calls.

use crate::base::Kind;
use crate::types::error::Detail;
use crate::types::{Error, ErrorKind};

/// The result of a backend call.
pub(crate) type Result<T, E = BackendError> = std::result::Result<T, E>;

/// A failed backend call.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{message}")]
pub(crate) struct BackendError {
    pub(crate) kind: BackendErrorKind,
    /// A complete statement for the user: the cause, then what to do. Never contains a secret.
    pub(crate) message: String,
    /// `false` only if the request certainly had no effect.
    pub(crate) may_have_run: bool,
    /// The server has sent this error as a reply.
    pub(crate) is_reply: bool,
    /// Set if the request did not run because it was sent to the wrong server.
    pub(crate) redirect: Option<Box<Redirect>>,
    pub(crate) detail: Option<Detail>,
}

/// Why a server did not accept a request's keys. An address is `host:port`, as the cluster announces it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Redirect {
    /// Another node owns the slot.
    Moved(String),
    /// The slot is being migrated to this node, and none of the keys is on the source.
    Ask(String),
    /// The slot is being migrated, and only some of the keys are here.
    TryAgain,
    /// The keys are in different slots.
    CrossSlot,
    /// The client has left this server for a new primary.
    Replaced,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BackendErrorKind {
    /// There is no connection, or it was lost.
    Unavailable,
    /// The server did not reply in time.
    TimedOut,
    /// The server refuses requests for now, for example because it is loading or is a replica.
    Refusing,
    /// Too few replicas acknowledged the write, which may exist on the primary.
    Unacknowledged,
    /// The server is out of memory. Nothing was written.
    OutOfMemory,
    /// The login failed, or the user lacks a permission.
    Denied,
    /// There is no connection, because the server refuses the login. The client keeps trying.
    LoginRefused,
    /// One of the lock's keys has the wrong type.
    WrongType,
    /// The name is in use by another kind of primitive. Nothing was written.
    OtherKind,
    /// The name holds a value that this library did not write.
    Foreign,
    /// The fencing counter is unusable.
    BadCounter,
    /// The server or the operation is not supported: a Sentinel in place of a server, a missing database.
    Unsupported,
    /// A store's token is so far ahead of the clock that the counter was not raised above it.
    TokenOutOfRange,
    /// The client is closed.
    Closed,
    /// The reply could not be decoded.
    Protocol,
}

impl BackendError {
    /// Creates an error for a request that certainly had no effect.
    pub(crate) fn not_applied(kind: BackendErrorKind, message: impl Into<String>) -> Self {
        Self { may_have_run: false, ..Self::maybe_applied(kind, message) }
    }

    /// Creates an error for a request whose outcome is unknown.
    pub(crate) fn maybe_applied(kind: BackendErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            may_have_run: true,
            is_reply: false,
            redirect: None,
            detail: None,
        }
    }

    pub(crate) fn closed() -> Self {
        Self::not_applied(BackendErrorKind::Closed, "the client is closed")
    }

    /// Creates the error for a request that was never sent, because a closing client has stopped waiting for its server.
    pub(crate) fn given_up(address: &str) -> Self {
        let message = format!("the client is closing, and has stopped waiting for a connection to {address}");
        Self::not_applied(BackendErrorKind::Unavailable, message)
    }

    pub(crate) fn timed_out(address: &str) -> Self {
        let message = format!("{address} did not reply in time; check the server's load and the network");
        Self::maybe_applied(BackendErrorKind::TimedOut, message)
    }

    /// Creates the error for a request that was never sent, because the server has not answered earlier ones.
    pub(crate) fn overloaded(address: &str) -> Self {
        let message = format!(
            "{address} did not reply in time, so this attempt was not sent; the server is overloaded or unreachable"
        );
        Self::not_applied(BackendErrorKind::TimedOut, message)
    }

    /// Creates the error for an acquisition during the pause after a restart.
    pub(crate) fn restarted(address: &str) -> Self {
        let message = format!(
            "{address} has restarted or was replaced, so acquisitions are paused while holders check their locks; try \
             again in a few seconds"
        );
        Self::not_applied(BackendErrorKind::Refusing, message)
    }

    /// Creates the error for an operation that a quorum cannot perform.
    pub(crate) fn unsupported() -> Self {
        let message = "a quorum does not support this operation; use a client for a single server";
        Self::not_applied(BackendErrorKind::Unsupported, message)
    }

    /// Creates the error for a name that is in use by another kind of primitive.
    pub(crate) fn other_kind(found: Kind, expected: Kind) -> Self {
        Self::name_in_use(BackendErrorKind::OtherKind, found.noun(), expected)
            .with_detail(Some(Detail::OtherKind(found)))
    }

    pub(crate) fn name_in_use(kind: BackendErrorKind, user: &str, expected: Kind) -> Self {
        let message = format!("the name is in use by {user}, not by {}; use another name", expected.noun());
        Self::not_applied(kind, message)
    }

    /// Creates the error for a reply that cannot be decoded. `detail` names the call or the defect.
    pub(crate) fn unexpected_reply(detail: &str) -> Self {
        let message = format!("the server sent an unexpected reply ({detail})");
        Self::maybe_applied(BackendErrorKind::Protocol, message)
    }

    pub(crate) fn with_detail(self, detail: Option<Detail>) -> Self {
        Self { detail, ..self }
    }

    /// Marks the error as coming from a request that changes nothing, or that was never sent.
    pub(crate) fn without_effect(self) -> Self {
        Self { may_have_run: false, ..self }
    }

    /// Marks the error as coming from a step that follows a write. A router must not take it for a redirection of that write.
    pub(crate) fn after_write(self) -> Self {
        if self.redirect.is_some() {
            let message = "the key's hash slot was moving when the replicas were to acknowledge the write";
            return Self::maybe_applied(BackendErrorKind::Unavailable, message);
        }
        Self { may_have_run: true, ..self }
    }

    /// Returns `true` if a retry may succeed without an operator's intervention.
    pub(crate) fn is_temporary(&self) -> bool {
        use BackendErrorKind::{Refusing, TimedOut, Unacknowledged, Unavailable};
        matches!(self.kind, Unavailable | TimedOut | Refusing | Unacknowledged)
    }

    /// Returns `true` if work that no caller waits for should be retried. A refused login is reported to callers,
    /// but often lasts only while a password is being changed.
    pub(crate) fn may_recover(&self) -> bool {
        self.is_temporary() || self.kind == BackendErrorKind::LoginRefused
    }
}

impl From<BackendError> for Error {
    fn from(cause: BackendError) -> Self {
        use BackendErrorKind as Cause;
        let kind = match cause.kind {
            Cause::Unavailable | Cause::Refusing | Cause::Unacknowledged => ErrorKind::Unavailable,
            Cause::TimedOut => ErrorKind::TimedOut,
            Cause::OutOfMemory => ErrorKind::ServerFull,
            Cause::Denied | Cause::LoginRefused => ErrorKind::Denied,
            Cause::WrongType | Cause::OtherKind | Cause::BadCounter => ErrorKind::WrongKind,
            Cause::Foreign => ErrorKind::Foreign,
            Cause::Unsupported | Cause::TokenOutOfRange => ErrorKind::Invalid,
            Cause::Closed => ErrorKind::Closed,
            Cause::Protocol => ErrorKind::Protocol,
        };
        Self::new(kind, cause.message).with_may_have_run(cause.may_have_run).with_detail(cause.detail)
    }
}
